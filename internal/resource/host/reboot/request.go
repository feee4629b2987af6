package reboot

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Request stores the record of a reboot on a host.
type Request struct {
	Record facts.RebootRequest `json:"record"`
}

func requestRecord() resource.Record[facts.RebootRequest] {
	return resource.Record[facts.RebootRequest]{Path: facts.RebootRequestFile}
}

// ID is named after the file.
func (Request) ID() resource.ID {
	return resource.ID{Kind: "reboot-request", Name: facts.RebootRequestFile}
}

// Observe records the "state" of the stored request.
func (Request) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	stored, err := requestRecord().Read(env)
	if err != nil || stored.ID == "" {
		return resource.Observed{State: resource.Absent}, err
	}
	return resource.Observed{State: resource.Present, Values: map[string]string{"state": stateOf(stored)}}, nil
}

// stateOf describes the only fields that can differ between records.
func stateOf(r facts.RebootRequest) string {
	if r.Closed {
		return r.ID + " (closed)"
	}
	return r.ID
}

// Diff reports a new request, or the end of one.
func (r Request) Diff(o resource.Observed) []resource.Change {
	if is, want := o.Value("state"), stateOf(r.Record); is != want {
		return []resource.Change{{What: "request", Old: is, New: want}}
	}
	return nil
}

// Apply writes the record.
func (r Request) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return requestRecord().Write(env, r.Record)
}
