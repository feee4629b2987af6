package all_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// If a component stops early because of one host, its resources must not be removed from the hosts that it skipped.
func TestNoCleanupAfterAnError(t *testing.T) {
	w := alltest.Topologies(t)["running, nothing changes"].Input(t)
	steps, _ := all.Build(w, clustertest.Everything(),
		component.List{{Steps: func(component.Context) ([]plan.Step, []plan.Finding) {
			return []plan.Step{{StepID: plan.StepID{Host: "cp1", Name: "a"}},
					{StepID: plan.StepID{Host: "w2", Name: "a"}}},
				[]plan.Finding{{Host: "cp2", Severity: plan.Error, Message: "invalid setting"}}
		}}})
	if got := clustertest.HostsOf(steps, "incomplete"); !slices.Equal(got, []string{"cp2", "cp3", "w1"}) {
		t.Errorf("these hosts get no cleanup: %v", got)
	}
}

// A prerequisite that depends on an unreachable host must not count as met.
func TestUnreachableHostsWithholdGoals(t *testing.T) {
	w := alltest.Topologies(t)["running, etcd for events is added"].Input(t)
	delete(w.Hosts, "e1")
	delete(w.Hosts, "e2")
	steps, _ := all.Standard(clustertest.Everything())(w)
	s := steps[slices.IndexFunc(steps, func(s plan.Step) bool { return s.String() == "cp1 control plane" })]
	if !slices.ContainsFunc(s.Requires, func(c plan.Prerequisite) bool {
		return c.Name == "quorum of etcd" && c.Needed() == 2
	}) {
		t.Errorf("the API server does not wait for two members: %+v", s.Requires)
	}

	w = alltest.Topologies(t)["running, etcd moves to dedicated hosts"].Input(t)
	delete(w.Hosts, "cp3")
	steps, _ = all.Standard(clustertest.Everything())(w)
	if !waitsFor(steps, plan.StepID{Host: "cp1", Name: "etcd member cp2 leaves"},
		plan.StepID{Host: "cp3", Name: "unreachable"}) {
		t.Error("a member is removed although an unreachable API server may still use it")
	}
}

func TestConditionsOnHostsThatAreMissing(t *testing.T) {
	gone := plan.StepID{Host: "gone", Name: "a"}
	here := plan.Step{StepID: plan.StepID{Host: "c1", Name: "a"},
		Order: plan.Order{Requires: []plan.Prerequisite{plan.After(gone)}}}
	steps := all.AddPlaceholders([]plan.Step{here, {StepID: plan.StepID{Host: "c1", Name: "b"},
		Order: plan.Order{Requires: here.Requires}}},
		map[string]facts.Host{"c1": {}})
	if len(steps) != 3 || steps[2].StepID != gone || plan.Check(steps, nil) != nil {
		t.Errorf("AddPlaceholders() = %v; want 3 valid steps, the last for %v", steps, gone)
	}

	// A dependency on a missing step of a reachable host is still an error.
	if steps := all.AddPlaceholders([]plan.Step{here}, map[string]facts.Host{"c1": {}, "gone": {}}); plan.Check(steps,
		nil) == nil {
		t.Error("plan.Check accepts a condition on a missing step")
	}
}
