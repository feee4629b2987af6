package kernel

import (
	"context"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// LoopbackAddress is an address that a unit added to lo. The unit stays active when somebody deletes it. As a probe it
// says so, as a resource it has the unit add it again. Whether the unit runs is for others to see to.
type LoopbackAddress struct {
	Unit    string `json:"unit"`
	Address string `json:"address"`
}

// ID is the address.
func (a LoopbackAddress) ID() resource.ID {
	return resource.ID{Kind: "loopback-address", Name: a.Address}
}

// Observe finds it absent if it is gone though the unit is active.
func (a LoopbackAddress) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	u, err := env.Systemd.Unit(ctx, a.Unit)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("asking systemd for %s: %w", a.Unit, err)
	}
	if u.Active != "active" {
		return resource.Observed{State: resource.Present}, nil
	}
	list, err := env.Output(ctx, "ip", "address", "show", "dev", "lo")
	if !strings.Contains(list, " "+a.Address+"/") {
		return resource.Observed{State: resource.Absent}, err
	}
	return resource.Observed{State: resource.Present}, err
}

// Diff says that it comes back.
func (a LoopbackAddress) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Absent {
		return nil
	}
	return []resource.Change{{What: "present", Old: "absent", New: "present", Why: "somebody deleted it"}}
}

// Apply reloads the unit.
func (a LoopbackAddress) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.Reload(ctx, a.Unit)
}

// Check says that it is gone.
func (a LoopbackAddress) Check(ctx context.Context, env *resource.Env) (string, error) {
	if o, err := a.Observe(ctx, env); err != nil || o.State != resource.Absent {
		return "", err
	}
	return fmt.Sprintf("%s is active, but somebody deleted %s from lo", a.Unit, a.Address), nil
}
