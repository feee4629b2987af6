package files

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// EventMarker records that a machine has handled an event since it booted, so that restarts triggered by the event
// happen only once. Unlike a File, it is never undone, so it causes no diff when it is no longer declared.
type EventMarker struct {
	// What describes what the event changed: "the state of the API".
	What string `json:"what"`
	// Event identifies the event. Only the last event is recorded.
	Event string `json:"event"`
}

// ID identifies the resource by What.
func (n EventMarker) ID() resource.ID { return resource.ID{Kind: "noticed", Name: n.What} }

func (n EventMarker) file() File { return NewFile("/run/kubewright-noticed", n.Event+"\n") }

// Observe reads the last event.
func (n EventMarker) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return n.file().Observe(ctx, env)
}

// Diff reports the event if it has not been recorded yet.
func (n EventMarker) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(len(n.file().Diff(o)) > 0, resource.Change{What: "changed", Why: n.Event})
}

// Apply records the event.
func (n EventMarker) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	return n.file().Apply(ctx, env, o)
}
