package systemd

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Activates checks that a timer or socket unit is active and that the last run of its service succeeded. A failure is
// only a warning, because nothing is down yet.
type Activates struct {
	Name string `json:"name"` // full unit name: "kubewright-renewal.timer"
}

// ID identifies the check by the unit's name.
func (p Activates) ID() resource.ID { return resource.ID{Kind: "unit-activates", Name: p.Name} }

// service returns the name of the service that the unit activates.
func (p Activates) service() string { return strings.TrimSuffix(p.Name, path.Ext(p.Name)) + ".service" }

// Escalation refers to the unit's own resources.
func (p Activates) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Action: "enable it and do any overdue work", Advice: "a failed run is retried"}
}

// Check reports a unit that is not active or not enabled, and a failed last run of its service, with the last relevant
// line of its log.
func (p Activates) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	u, err := env.Systemd.Unit(ctx, p.Name)
	switch {
	case err != nil:
		return condition.Condition{}, fmt.Errorf("querying systemd for %s: %w", p.Name, err)
	case !u.Runs():
		return condition.New(condition.Inactive, p.Name, p.Name+" is not active"), nil
	case !u.MayStart():
		return condition.New(condition.Inactive, p.Name,
			p.Name+" is not enabled and will not start after a reboot"), nil
	}

	if u, err = env.Systemd.Unit(ctx, p.service()); err != nil {
		return condition.Condition{}, fmt.Errorf("querying systemd for %s: %w", p.service(), err)
	}
	if u.Active != "failed" {
		return condition.Condition{}, nil
	}

	why := "the last run of " + p.service() + " failed"
	if logLines := FailureLog(ctx, env.Systemd, p.service()); len(logLines) > 0 {
		why += ": " + logLines[len(logLines)-1]
	}
	return condition.New(condition.Crashed, p.Name, why), nil
}
