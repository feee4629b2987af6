package kernel

import (
	"context"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// LoopbackAddress watches an address that a unit added to lo. The unit stays active if the address is deleted. As a
// probe, LoopbackAddress reports the missing address; as a resource, it makes the unit add the address again. Other
// resources ensure that the unit runs.
type LoopbackAddress struct {
	Unit    string `json:"unit"`
	Address string `json:"address"`
}

// ID identifies the resource by its address.
func (a LoopbackAddress) ID() resource.ID {
	return resource.ID{Kind: "loopback-address", Name: a.Address}
}

// Observe returns Absent if the address is missing although the unit is active.
func (a LoopbackAddress) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	u, err := env.Systemd.Unit(ctx, a.Unit)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("querying systemd for %s: %w", a.Unit, err)
	}
	if u.Active != "active" {
		return resource.Observed{State: resource.Present}, nil
	}
	list, err := env.Output(ctx, "ip", "address", "show", "dev", "lo")
	return resource.PresentIf(strings.Contains(list, " "+a.Address+"/")), err
}

// Diff reports that the address will be restored.
func (a LoopbackAddress) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: resource.WhatPresent, Old: "absent", New: "present",
			Why: "the address was deleted"})
}

// Apply reloads the unit.
func (a LoopbackAddress) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.Reload(ctx, a.Unit)
}

// Escalation refers to the resource of the same name.
func (a LoopbackAddress) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Action: "add the address again"}
}

// Check reports a missing address.
func (a LoopbackAddress) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	if o, err := a.Observe(ctx, env); err != nil || o.State != resource.Absent {
		return condition.Condition{}, err
	}
	return condition.Newf(condition.AddressDeleted, a.Unit,
		"%s is active, but %s was deleted from lo", a.Unit, a.Address), nil
}
