package systemd

import (
	"context"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// Restart returns the escalation for a service that runs but does not work.
func Restart(unit string) resource.Escalation {
	return resource.Escalation{Action: "restart " + unit, Fix: Restarted{Name: unit}, After: 30 * time.Second,
		Restarts: Unit{Name: unit}.ID(), Advice: `"journalctl -u ` + unit + `" on the host shows the log`}
}

// Restarted restarts a service that hangs. It is an escalation, and never one of a step's resources. It leaves a
// service alone that is not running or has only just started.
type Restarted struct {
	Name string `json:"name"` // full unit name: "kubelet.service"
}

// startGrace is how long a service may take to respond after it has started, even on a loaded host.
const startGrace = time.Minute

// ID identifies the restart by the unit's name.
func (r Restarted) ID() resource.ID { return resource.ID{Kind: "unit-restarted", Name: r.Name} }

// Observe returns Absent if the restart is due.
func (r Restarted) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	u, err := env.Systemd.Unit(ctx, r.Name)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("querying systemd for %s: %w", r.Name, err)
	}
	if u.Active == "active" && env.Kernel.Now().Sub(u.Since).Abs() > startGrace {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports the restart if it is due.
func (r Restarted) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Absent {
		return nil
	}
	return []resource.Change{{What: "restart", Why: "it does not respond", Disturbs: true}}
}

// Apply restarts the service.
func (r Restarted) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.Restart(ctx, r.Name)
}
