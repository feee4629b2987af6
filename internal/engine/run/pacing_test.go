package run_test

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

// turnKeeper logs hooks like steps. Each takes ten seconds.
type turnKeeper struct {
	*lab
	failing string
	open    map[string]facts.OpenTurn
}

func (*turnKeeper) Covers(string) bool { return true }

func (k *turnKeeper) OpenTurns() map[string]facts.OpenTurn { return maps.Clone(k.open) }

func (k *turnKeeper) RunHook(_ context.Context, host string, h plan.Hook) error {
	k.mu.Lock()
	k.record("begin", id(host, h.Name))
	k.mu.Unlock()
	if time.Sleep(10 * time.Second); k.failing == host+" "+h.Name {
		return errors.New("degraded")
	}
	return nil
}

func (k *turnKeeper) RecordTurn(_ context.Context, host string, t *facts.OpenTurn) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if delete(k.open, host); t != nil {
		k.open[host] = *t
	}
	return nil
}

// pacedLab returns a lab with the pools p and q of four hosts each. Odd and even hosts are in different zones, if the
// pace has any. The step "a" takes four seconds with its check.
func pacedLab(pace plan.Pace, changed ...string) *turnKeeper {
	l, _ := provingLab(nowhere)
	k := &turnKeeper{lab: l, open: map[string]facts.OpenTurn{}}
	l.options.Turns = k
	l.pacing = plan.Pacing{}
	for _, pool := range []string{"p", "q"} {
		g := plan.Group{Name: pool, AtOnce: 4, Canary: true, StopAfter: 2,
			Members: []string{pool + "1", pool + "2", pool + "3", pool + "4"}}
		for i, host := range g.Members {
			pace.Group = pool
			if pace.Zone != "" {
				pace.Zone = []string{"odd", "even"}[i%2]
			}
			l.pacing[host] = pace
		}
		l.groups = append(l.groups, g)
	}

	for _, host := range changed {
		l.turn(host, "a", disrupts)
	}
	return k
}

var withHooks = plan.Pace{BeforeDrain: plan.Hook{Name: "before", Command: []string{"x"}},
	AfterReady: plan.Hook{Name: "after", Command: []string{"x"}}}

func TestPaceDelaysHosts(t *testing.T) {
	hosts := []string{"p1", "p2", "p3", "q1", "q2", "q3"}
	for name, c := range map[string]struct {
		pace   plan.Pace
		starts []int
	}{
		"a canary per pool": {plan.Pace{}, []int{0, 4, 4, 4, 8, 8}},
		"common limit":      {plan.Pace{MaxInCluster: 1}, []int{0, 4, 8, 12, 16, 20}},
		"zones":             {plan.Pace{Zone: "any"}, []int{0, 12, 4, 4, 12, 8}},
		"pause":             {plan.Pace{Pause: time.Minute}, []int{0, 64, 64, 4, 68, 68}},
	} {
		k := pacedLab(c.pace, hosts...)
		k.begun(t)
		for i, host := range hosts {
			if got := k.at("begin " + host + " a"); got != c.starts[i] {
				t.Errorf("%s: %s began at %d s, want %d", name, host, got, c.starts[i])
			}
		}
	}
}

func TestHooksSurroundAllStepsOfAHost(t *testing.T) {
	k := pacedLab(withHooks, "p1", "p2")
	k.turn("p1", "images", adds, id("p1", "a"))
	k.step(plan.Step{StepID: id("p1", "drain"), Order: plan.Order{Requires: after(id("p1", "images"))},
		Disruption: plan.Disruption{Group: "p", Until: id("p1", "uncordon")}}, disrupts)
	k.step(plan.Step{StepID: id("p1", "uncordon"), Order: plan.Order{Requires: after(id("p1", "drain"))}}, adds)
	steps, _ := k.begun(t)
	checkLines(t, "steps", steps, "p1 before", "p1 a", "p1 images", "p1 drain", "p1 uncordon", "p1 after",
		"p2 before", "p2 a", "p2 after")
}

func TestClusterIsCheckedBeforeAHostIsTakenOutOfService(t *testing.T) {
	for _, failure := range []error{nil, errors.New("no Service works")} {
		k := pacedLab(withHooks)
		k.step(plan.Step{StepID: id("p1", "drain"), Resources: []resource.Resource{drain.Drain{Node: "p1"}},
			Disruption: plan.Disruption{Group: "p", Until: id("p1", "uncordon")}}, disrupts)
		k.step(plan.Step{StepID: id("p1", "uncordon"), Order: plan.Order{Requires: after(id("p1", "drain"))}}, adds)
		p := k.options.Prover.(*prover)
		p.guards = []run.Proof{{Kind: run.ClusterProof}}
		p.other = func(run.Proof) error { return failure }

		steps, r := k.begun(t)
		if failure == nil {
			checkLines(t, "steps", steps, "p1 before", "p1 drain", "p1 uncordon", "p1 after")
			continue
		}
		checkLines(t, "steps after a failure", steps)
		checkLines(t, "failures", failures(r.Failed), "cluster test after the change: no Service works")
	}
}

func TestFailedHookStopsTheRollout(t *testing.T) {
	for failing, want := range map[string][]string{
		"p1 before": {"p1 before"}, "p1 after": {"p1 before", "p1 a", "p1 after"},
	} {
		k := pacedLab(withHooks, "p1", "p2")
		k.failing = failing
		steps, r := k.begun(t)
		checkLines(t, failing, steps, want...)
		if _, open := k.open["p1"]; len(r.Failed) != 1 || open != (failing == "p1 after") {
			t.Errorf("%s: got the failures %v and the open turns %v", failing, r.Failed, k.open)
		}
	}
}

func TestOpenTurnEndsBeforeOtherHostsChange(t *testing.T) {
	k := pacedLab(withHooks, "q1", "p1")
	k.open["p1"] = facts.OpenTurn{}
	steps, _ := k.begun(t)
	checkLines(t, "steps", steps, "p1 a", "p1 after", "q1 before", "q1 a", "q1 after")
}

func TestUnreachableHostKeepsItsTurnButAllowsRepairs(t *testing.T) {
	k := pacedLab(withHooks, "q1")
	k.turn("q2", "a", repairs)
	k.open["p1"] = facts.OpenTurn{}
	k.missing = map[string]string{"p1": "no route"}
	steps, _ := k.begun(t)
	checkLines(t, "steps", steps, "q2 a")
}

func TestBrokenHostKeepsOtherZonesUnchanged(t *testing.T) {
	k := pacedLab(plan.Pace{Zone: "any"}, "p1", "p2", "p3")
	k.options.Prover.(*prover).broken = func(host string) bool { return host == "p3" }
	steps, _ := k.begun(t)
	checkLines(t, "steps", steps, "p1 a", "p3 a")
}
