package firewall

import (
	"context"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// NftablesTables watches the nftables tables that a unit loaded. The unit stays active if the ruleset is flushed, which
// happens whenever /etc/nftables.conf is loaded. As a probe, NftablesTables reports the missing tables; as a resource,
// it makes the unit load them again. Other resources ensure that the unit runs.
type NftablesTables struct {
	Unit string `json:"unit"` // "kubewright-pod-network.service"
	// Tables lists the tables with their family: "ip kubewright_pods".
	Tables []string `json:"tables"`
}

// ID identifies the resource by the unit's name.
func (t NftablesTables) ID() resource.ID { return resource.ID{Kind: "nftables", Name: t.Unit} }

// Observe lists the tables that are missing although the unit is active.
func (t NftablesTables) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	u, err := env.Systemd.Unit(ctx, t.Unit)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("querying systemd for %s: %w", t.Unit, err)
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	if u.Active != "active" {
		return o, nil
	}
	list, err := env.ListNftables(ctx, "tables")
	if err != nil {
		return resource.Observed{}, err
	}

	for _, table := range t.Tables {
		if !strings.Contains("\n"+list+"\n", "\ntable "+table+"\n") {
			o.Values[table] = "absent"
		}
	}
	return o, nil
}

// Diff lists the missing tables.
func (t NftablesTables) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, table := range t.Tables {
		if was := o.Value(table); was != "" {
			changes = append(changes, resource.Change{What: "table " + table, Old: was, New: "loaded",
				Why: "the nftables ruleset was flushed after " + t.Unit + " loaded the table"})
		}
	}
	return changes
}

// Apply reloads the unit, which loads its rules again. Loading them twice is safe.
func (t NftablesTables) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return env.Systemd.Reload(ctx, t.Unit)
}

// Escalation refers to the resource of the same name.
func (t NftablesTables) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Action: "load the nftables rules again"}
}

// Check reports the missing tables.
func (t NftablesTables) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	o, err := t.Observe(ctx, env)
	if err != nil {
		return condition.Condition{}, err
	}
	gone := lists.Map(t.Diff(o), func(c resource.Change) string { return c.What })
	if len(gone) == 0 {
		return condition.Condition{}, nil
	}
	return condition.Newf(condition.RulesFlushed, t.Unit,
		"%s is active, but its nftables rules were flushed (missing: %s); run \"kubewright apply\" to load them again",
		t.Unit, strings.Join(gone, ", ")), nil
}
