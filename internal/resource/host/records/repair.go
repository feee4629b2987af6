package records

import (
	"bytes"
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// Repair replaces or deletes a damaged record whose policy is Discard. It leaves a record in any other state alone,
// because the run may have written a more recent one since it was planned.
type Repair struct {
	Path string `json:"path"`
	// Content is an intact copy. If it is empty, the record is deleted.
	Content []byte `json:"content,omitempty"`
}

// ID is named after the file.
func (r Repair) ID() resource.ID { return resource.ID{Kind: "damaged-record", Name: r.Path} }

// Observe records the "state" of the record.
func (r Repair) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	f, listed := lists.Find(All(), func(f File) bool { return f.Path == r.Path && f.Policy == Discard })
	if !listed {
		return resource.Observed{}, fmt.Errorf("%s is not a record that may be discarded", r.Path)
	}
	state, _ := f.Read(env)
	return resource.Observed{State: resource.Present, Values: map[string]string{"state": string(state)}}, nil
}

// Diff reports what becomes of a damaged record.
func (r Repair) Diff(o resource.Observed) []resource.Change {
	change := resource.Change{What: "record", Old: "damaged", New: "rewritten"}
	if len(r.Content) == 0 {
		change.New = "deleted"
	}
	return resource.ChangeIf(o.Value("state") == string(facts.RecordDamaged), change)
}

// Apply writes the copy, or deletes the record.
func (r Repair) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	if len(r.Content) == 0 {
		return env.Files.Remove(r.Path)
	}
	return env.Files.Write(r.Path, resource.Attributes{Mode: 0o600}, bytes.NewReader(r.Content))
}
