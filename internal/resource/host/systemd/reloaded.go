package systemd

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// Reloaded runs a daemon-reload after some drop-ins change, and restarts nothing. Unit cannot do this alone: systemd
// does not notice a drop-in whose directory is new.
type Reloaded struct {
	// Name describes the drop-ins.
	Name string `json:"name"`
	// After lists the drop-ins, which must be resources of the same step.
	After []resource.ID `json:"after"`
}

// ID identifies the resource by its name.
func (r Reloaded) ID() resource.ID { return resource.ID{Kind: "systemd", Name: r.Name} }

// Observe reports no state: the host remembers which drop-ins changed since the last reload.
func (Reloaded) Observe(context.Context, *resource.Env) (resource.Observed, error) {
	return resource.Observed{State: resource.Present}, nil
}

// Diff returns no changes: the resource is only triggered.
func (Reloaded) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (Reloaded) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

// TriggeredBy returns the drop-ins.
func (r Reloaded) TriggeredBy() []resource.ID { return r.After }

// Trigger returns the reload.
func (Reloaded) Trigger(resource.Observed, []resource.ID) resource.Change {
	return resource.Change{What: "daemon-reload", Why: "no service restarts"}
}

// Fire reloads systemd.
func (Reloaded) Fire(ctx context.Context, env *resource.Env, _ []resource.ID) error {
	return env.Systemd.DaemonReload(ctx)
}

// Ran reports false: the agent reloads systemd after every removal.
func (Reloaded) Ran(resource.Observed) bool { return false }

// Refire does nothing.
func (Reloaded) Refire(context.Context, *resource.Env) error { return nil }
