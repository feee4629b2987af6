package takeover

import (
	"context"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// MarkerDeleted deletes the Secret that a backup writes.
type MarkerDeleted struct {
	API kubeapi.API `json:"api"`
}

// ID is named after the Secret.
func (MarkerDeleted) ID() resource.ID {
	return resource.ID{Kind: "marker-deleted", Name: backup.MarkerSecret().Name}
}

// Observe reports whether the Secret can be read. It ignores errors, because the Secret is harmless, and an abort must
// work while the API is down.
func (m MarkerDeleted) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	c, err := m.API.Open(ctx, env)
	if err == nil {
		_, err = c.Get(ctx, backup.MarkerSecret())
	}
	return resource.PresentIf(err == nil), nil
}

// Diff reports the deletion.
func (MarkerDeleted) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Present,
		resource.Change{What: "Secret", Old: "present", New: "deleted"})
}

// Apply deletes the Secret.
func (m MarkerDeleted) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := m.API.Open(ctx, env)
	if err != nil {
		return err
	}
	return kubeapi.MarkTransient(c.Delete(ctx, backup.MarkerSecret()))
}
