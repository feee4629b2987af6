package files

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// Noticed is that a machine took notice of an event since it booted, so that what restarts on it does so once. Unlike
// a file it is not undone, and so leaves no difference when nothing asks for it any more.
type Noticed struct {
	// What changed by the event: "the state of the API".
	What string `json:"what"`
	// Event names it. Only the last one is remembered.
	Event string `json:"event"`
}

// ID is what changed.
func (n Noticed) ID() resource.ID { return resource.ID{Kind: "noticed", Name: n.What} }

func (n Noticed) file() File { return NewFile("/run/kubewright-noticed", n.Event+"\n") }

// Observe reads the last event.
func (n Noticed) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return n.file().Observe(ctx, env)
}

// Diff names the event, if it is a new one.
func (n Noticed) Diff(o resource.Observed) []resource.Change {
	if len(n.file().Diff(o)) == 0 {
		return nil
	}
	return []resource.Change{{What: "changed", Why: n.Event}}
}

// Apply remembers it.
func (n Noticed) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	return n.file().Apply(ctx, env, o)
}
