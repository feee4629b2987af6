package reboot

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Request stores the record of an unfinished reboot on a host, or removes it.
type Request struct {
	// Record is nil to remove the record.
	Record *facts.RebootRequest `json:"record,omitempty"`
}

func requestRecord() resource.Record[facts.RebootRequest] {
	return resource.Record[facts.RebootRequest]{Path: facts.RebootRequestFile,
		IfRemoved: "hosts may be rebooted a second time"}
}

// ID is named after the file.
func (Request) ID() resource.ID {
	return resource.ID{Kind: "reboot-request", Name: facts.RebootRequestFile}
}

// Observe records the "id" of the stored request.
func (Request) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	stored, err := requestRecord().Read(env)
	if err != nil || stored.ID == "" {
		return resource.Observed{State: resource.Absent}, err
	}
	return resource.Observed{State: resource.Present, Values: map[string]string{"id": stored.ID}}, nil
}

// Diff compares the IDs, because a request never changes.
func (r Request) Diff(o resource.Observed) []resource.Change {
	want := ""
	if r.Record != nil {
		want = r.Record.ID
	}
	if o.Value("id") == want {
		return nil
	}
	return []resource.Change{{What: "request", Old: o.Value("id"), New: want}}
}

// Apply writes or removes the record.
func (r Request) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	if r.Record == nil {
		return env.Files.Remove(facts.RebootRequestFile)
	}
	return requestRecord().Write(env, *r.Record)
}
