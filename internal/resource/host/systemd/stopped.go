package systemd

import (
	"context"

	"github.com/kubewright/kubewright/internal/resource"
)

// UnitStopped stops and disables a unit that holds something another service needs, such as a port. The resource that
// created the unit still has to be undone.
type UnitStopped struct {
	// Name is the full unit name: "kubewright-endpoint.service".
	Name string `json:"name"`
}

// ID identifies the resource by the unit's name.
func (u UnitStopped) ID() resource.ID { return resource.ID{Kind: "unit-stopped", Name: u.Name} }

func (u UnitStopped) unit() Unit { return Unit{Name: u.Name} }

// Observe queries systemd.
func (u UnitStopped) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	return u.unit().Observe(ctx, env)
}

// Diff reports that the unit will be stopped and disabled.
func (u UnitStopped) Diff(o resource.Observed) []resource.Change { return u.unit().Diff(o) }

// Apply stops and disables the unit.
func (u UnitStopped) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	return u.unit().Apply(ctx, env, before)
}
