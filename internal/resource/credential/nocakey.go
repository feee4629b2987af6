package credential

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// NoCAKey is that a host which is a control plane no longer has lost the key of a CA. It may still need the
// certificate, so the CA itself is not undone.
type NoCAKey struct {
	// Name is that of the CA.
	Name string `json:"name"`
}

// ID is its name.
func (n NoCAKey) ID() resource.ID { return resource.ID{Kind: "no-ca-key", Name: n.Name} }

// Destructive implements resource.Destructive.
func (NoCAKey) Destructive() {}

// Observe looks for the key.
func (n NoCAKey) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	_, err := CA{Name: n.Name}.key().observe(ctx, env, &o)
	return o, err
}

// Diff says that it goes.
func (NoCAKey) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return nil
	}
	return []resource.Change{{What: "key", Old: "present", New: "absent", Why: "only control planes have it"}}
}

// Apply removes it.
func (n NoCAKey) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.Remove(CA{Name: n.Name}.key().path)
}
