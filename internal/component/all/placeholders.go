package all

import (
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// unreachableSteps returns a placeholder step for each unreachable host that would provide goals, the named
// prerequisites that other steps wait for. The placeholder fails like every step of an unreachable host, so a goal does
// not count as met merely because no step provides it.
func unreachableSteps(c component.Context) []plan.Step {
	var steps []plan.Step
	for _, h := range c.Cluster.Hosts {
		if _, answered := c.Hosts[h.Name]; answered {
			continue
		}
		if goals := c.All.Withheld(c, h); len(goals) > 0 {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "unreachable"},
				Order: plan.Order{Provides: goals}})
		}
	}
	return steps
}

// AddPlaceholders adds an empty step for each step on an unreachable host that another step depends on. Like every step
// of such a host, it fails, so the dependent step does not run. hosts holds the facts of the reachable hosts.
func AddPlaceholders(steps []plan.Step, hosts map[string]facts.Host) []plan.Step {
	planned := map[plan.StepID]bool{}
	for _, s := range steps {
		planned[s.StepID] = true
	}

	for i := range steps {
		for _, prerequisite := range steps[i].Requires {
			for _, id := range prerequisite.Of {
				if _, reachable := hosts[id.Host]; !planned[id] && !reachable {
					planned[id] = true
					steps = append(steps, plan.Step{StepID: id})
				}
			}
		}
	}
	return steps
}

// omissions holds the hosts for which a component may have left out steps.
type omissions map[string]bool

// note records the hosts for which one component may have left out steps. A component that is blocked on one host may
// have returned early, so its result counts as complete only for hosts that got a step. Two kinds of blocking findings
// are ignored: with one that --allow can override, all steps are still returned, and a cluster-wide one stops every
// step anyway.
func (o omissions) note(c component.Context, steps []plan.Step, findings []plan.Finding) {
	if !slices.ContainsFunc(findings, func(f plan.Finding) bool { return f.Blocks() && f.Host != "" && f.Loss == "" }) {
		return
	}
	covered := map[string]bool{}
	for _, s := range steps {
		covered[s.Host] = true
	}
	for host := range c.Hosts {
		o[host] = o[host] || !covered[host]
	}
}

// steps returns placeholder steps that prevent pruning on hosts whose list of steps may be incomplete.
func (o omissions) steps(c component.Context) []plan.Step {
	var steps []plan.Step
	for _, h := range c.Cluster.Hosts {
		if o[h.Name] {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: "incomplete"},
				Action: plan.Incomplete{}})
		}
	}
	return steps
}
