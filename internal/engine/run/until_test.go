package run_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// A drained node counts as disrupted until it is uncordoned, even if an earlier run drained it. Only one node is
// therefore disrupted at a time here.
func TestDisruptedUntilAnotherStep(t *testing.T) {
	for before, want := range map[string]string{
		"":      "drain w1, kubelet, node w1, drain w2, kubelet, node w2, drain w3, kubelet, node w3",
		"w3":    "kubelet, node w3, drain w1, kubelet, node w1, drain w2, kubelet, node w2",
		"w2 w3": "kubelet, node w2, kubelet, node w3, drain w1, kubelet, node w1",
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &lab{groups: []plan.Group{{Name: "workers", Members: []string{"w1", "w2", "w3"}, AtOnce: 1,
				StopAfter: 1}}}
			for _, w := range []string{"w1", "w2", "w3"} {
				drain := plan.Step{StepID: id("cp", "drain "+w), NodeKey: plan.DrainKey,
					Disruption: plan.Disruption{Group: "workers", Target: w, Until: id("cp", "node "+w)}}
				if strings.Contains(before, w) {
					l.steps = append(l.steps, drain)
				} else {
					l.step(drain, disrupts)
				}
				l.step(plan.Step{StepID: id(w, "kubelet"), Disruption: plan.Disruption{Group: "workers"},
					Order: plan.Order{Requires: after(drain.StepID)}}, disrupts)
				l.step(plan.Step{StepID: drain.Until, NodeKey: "node", Disruption: plan.Disruption{Target: w},
					Order: plan.Order{Requires: after(id(w, "kubelet"))}}, adds)
			}

			if r, err := l.run(t, t.Context()); err != nil || len(r.Failed)+len(r.Skipped) > 0 {
				t.Fatal(err, r)
			}
			var begun []string
			for _, line := range l.log {
				if words := strings.SplitN(line, " ", 4); words[1] == "begin" {
					begun = append(begun, words[3])
				}
			}

			if got := strings.Join(slices.Compact(begun), ", "); got != want {
				t.Errorf("already drained %q: step order = %s; want %s", before, got, want)
			}
		})
	}
}

// A node that a user drained must not use up the limit of disrupted hosts while the steps that it waits for still have
// to disrupt other hosts.
func TestDrainedNodeLetsOthersGoFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{groups: []plan.Group{{Name: "planes", Members: []string{"cp1", "cp2"}, AtOnce: 1}}}
		l.step(plan.Step{StepID: id("cp2", "etcd"), Disruption: plan.Disruption{Group: "planes"}}, disrupts)
		l.steps = append(l.steps, plan.Step{StepID: id("cp1", "drain cp1"), NodeKey: plan.DrainKey,
			Disruption: plan.Disruption{Group: "planes", Until: id("cp1", "node")},
			Order:      plan.Order{Requires: after(id("cp2", "etcd"))}})
		l.step(plan.Step{StepID: id("cp1", "node"),
			Order: plan.Order{Requires: after(id("cp1", "drain cp1"), id("cp2", "etcd"))}}, adds)
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 2 {
			t.Error(err, r)
		}
	})
}

func TestEachGroupHasToAdmitAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{groups: []plan.Group{{Name: "hosts", Members: []string{"e1", "e2"}, AtOnce: 1},
			{Name: "members", Members: []string{"e1", "e2"}, AtOnce: 1, MinHealthy: 2}}}
		l.step(plan.Step{StepID: id("e1", "kubelet"),
			Disruption: plan.Disruption{Group: "hosts", OtherGroups: []string{"members"}}}, disrupts)
		r, err := l.run(t, t.Context())
		if err != nil || len(r.Skipped) != 1 || !strings.Contains(r.Skipped[0].Err.Error(), "2 of the other members") {
			t.Error(err, r)
		}
	})
}

// A host that is being disrupted already could be drained without raising the number of disrupted hosts. That would
// leave two nodes drained if an earlier run drained another.
func TestLeftOverDrainGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{groups: []plan.Group{{Name: "planes", Members: []string{"cp2", "cp3"}, AtOnce: 1}}}
		l.apply = func(_ context.Context, step plan.StepID) error {
			if step.Name == "control plane" {
				time.Sleep(time.Minute)
			}
			return nil
		}
		l.step(plan.Step{StepID: id("cp3", "control plane"), Disruption: plan.Disruption{Group: "planes"}}, disrupts)
		l.step(plan.Step{StepID: id("w1", "runtime")}, adds)

		for _, h := range []string{"cp2", "cp3"} {
			drain := plan.Step{StepID: id("cp1", "drain "+h), NodeKey: plan.DrainKey,
				Disruption: plan.Disruption{Group: "planes", Target: h, Until: id("cp1", "node "+h)},
				Order:      plan.Order{Requires: after(id("w1", "runtime"))}}
			if h == "cp2" {
				l.steps = append(l.steps, drain)
			} else {
				l.step(drain, disrupts)
			}
			l.step(plan.Step{StepID: drain.Until, NodeKey: "node", Disruption: plan.Disruption{Target: h},
				Order: plan.Order{Requires: after(drain.StepID)}}, adds)
		}

		if r, err := l.run(t, t.Context()); err != nil || len(r.Failed)+len(r.Skipped) > 0 {
			t.Fatal(err, r)
		}
		if l.at("begin cp1 drain cp3") < l.at("end cp1 node cp2") {
			t.Errorf("cp3 is drained while cp2 is: %q", l.log)
		}
	})
}

// A drain would evict Pods for nothing, and leave the node cordoned, if the step that it prepares for cannot run.
func TestNoDrainForAStepThatCannotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{apply: failing(id("cp2", "control plane")),
			groups: []plan.Group{{Name: "planes", Members: []string{"cp2"}, AtOnce: 1, StopAfter: 1}}}
		l.step(plan.Step{StepID: id("cp2", "control plane"), Disruption: plan.Disruption{Group: "planes"}}, disrupts)
		l.step(plan.Step{StepID: id("e1", "etcd"), Order: plan.Order{Requires: []plan.Prerequisite{
			{Of: []plan.StepID{id("cp2", "control plane")}, Ended: true}}}}, adds)
		drain := plan.Step{StepID: id("cp1", "drain cp2"), NodeKey: plan.DrainKey,
			Disruption: plan.Disruption{Group: "planes", Target: "cp2", Until: id("cp1", "node cp2")},
			Order:      plan.Order{Requires: after(id("e1", "etcd"))}}
		l.step(drain, disrupts)
		l.step(plan.Step{StepID: id("cp2", "kubelet"), Disruption: plan.Disruption{Group: "planes"},
			Order: plan.Order{Requires: append(after(drain.StepID), after(id("cp2", "control plane"))...)}}, disrupts)
		l.step(plan.Step{StepID: drain.Until, NodeKey: "node", Disruption: plan.Disruption{Target: "cp2"},
			Order: plan.Order{Requires: after(id("cp2", "kubelet"))}}, adds)

		r, err := l.run(t, t.Context())
		if err != nil {
			t.Fatal(err)
		}
		const why = `: step "control plane" failed on cp2`
		checkLines(t, "skipped", failures(r.Skipped), "cp1 drain cp2"+why, "cp1 node cp2"+why, "cp2 kubelet"+why)
	})
}
