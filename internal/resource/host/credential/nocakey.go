package credential

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// NoCAKey removes a CA's key from a host that is no longer a control plane node. The host may still need the
// certificate, so the CA resource itself is not undone.
type NoCAKey struct {
	// Name is the name of the CA.
	Name string `json:"name"`
}

// ID is named after the CA.
func (n NoCAKey) ID() resource.ID { return resource.ID{Kind: "no-ca-key", Name: n.Name} }

// Observe checks whether the key exists.
func (n NoCAKey) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	_, err := CA{Name: n.Name}.key().observe(ctx, env, &o)
	return o, err
}

// Diff reports the removal of the key.
func (NoCAKey) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State != resource.Absent,
		resource.Change{What: "key", Old: "present", New: "absent", Action: resource.Delete,
			Why: "only control plane nodes keep CA keys"})
}

// Apply removes the key.
func (n NoCAKey) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Files.Remove(CA{Name: n.Name}.key().path)
}
