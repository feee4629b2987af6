package takeover

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// Owned records kubeadm's files, data and services as Kubewright's. Removing the host then deletes and stops them,
// instead of restoring them.
type Owned struct {
	Claims []resource.Claim `json:"claims"`
}

// ID is the same on every host.
func (Owned) ID() resource.ID { return resource.ID{Kind: "ownership", Name: "host"} }

// Observe returns Present if the host's records match the claims.
func (r Owned) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	differs, err := env.Ownership.Transfer(r.Claims, true)
	return resource.PresentIf(!differs), err
}

// Diff reports the transfer.
func (Owned) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: "owner of the cluster's files and data", Old: "kubeadm", New: "Kubewright"})
}

// Apply rewrites the host's records.
func (r Owned) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	_, err := env.Ownership.Transfer(r.Claims, false)
	return err
}
