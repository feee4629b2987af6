package systemd

import (
	"context"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Restart returns the escalation for a service that runs but does not work.
func Restart(unit string) resource.Escalation {
	return resource.Escalation{Action: "restart " + unit, Fix: Restarted{Name: unit}, After: timing.Patience,
		Restarts: Unit{Name: unit}.ID(), Advice: seeJournal(unit)}
}

func seeJournal(unit string) string { return `"journalctl -u ` + unit + `" on the host shows the log` }

// Recovery holds the responses to a failing check of a server. It stays on the workstation.
type Recovery struct {
	// Restart is the escalation if the server itself is at fault.
	Restart resource.Escalation
	// Advice applies to a server that depends on others, and reports that it is unhealthy. A restart would not help
	// then, so such a server is restarted only if it does not respond at all.
	Advice string
}

// Escalation returns the restart or the advice.
func (r Recovery) Escalation(c condition.Condition) resource.Escalation {
	if r.Restart.Action != "" && (r.Advice == "" || c.Reason == condition.NoResponse) {
		return r.Restart
	}
	return resource.Escalation{Advice: r.Advice, SeePlan: true}
}

// Restarted restarts a service that hangs. It is an escalation, and never one of a step's resources. It leaves a
// service alone that is not running, or that has only just started and is not suspended.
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
	s, _ := env.Systemd.Service(ctx, r.Name) // on error, decide by the age alone
	if (u.Runs() && suspended(env, u, s)) ||
		(u.Active == "active" && env.Kernel.Now().Sub(u.Since).Abs() > startGrace) {
		return resource.Observed{State: resource.Absent}, nil
	}
	return resource.Observed{State: resource.Present}, nil
}

// Diff reports the restart if it is due.
func (r Restarted) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: resource.WhatRestart, Why: "it does not respond", Disturbs: true})
}

// Apply restarts the service.
func (r Restarted) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.ForceRestart(ctx, r.Name)
}
