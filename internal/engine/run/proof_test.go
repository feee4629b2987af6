package run_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/drain"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// prover takes three seconds for a test, which fails on the hosts for which broken returns true.
type prover struct {
	broken func(host string) bool
	// full names a host on which no test Pod fits.
	full string

	mu      sync.Mutex
	pending map[string]facts.PendingProof
	tests   int
}

func (*prover) Covers(string) bool { return true }

func (*prover) QueueDrains(context.Context, []string) {}

func (*prover) CheckDrain(context.Context, drain.Drain, []string) run.Hold { return run.Hold{} }

func (*prover) BlockingBudget(context.Context, drain.Drain) string { return "" }

func (*prover) BeforeDrain(_ context.Context, d drain.Drain) drain.Drain { return d }

func (*prover) AfterDrain(context.Context, string) error { return nil }

func (*prover) Planned(*plan.Plan) {}

func (p *prover) Pending() map[string]facts.PendingProof {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.pending)
}

func (p *prover) Before(_ context.Context, host string, c run.Change) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending[host] = facts.PendingProof{Steps: append(p.pending[host].Steps, string(c.Step)), Canary: c.Canary}
}

func (p *prover) After(ctx context.Context, host string, _ ...resource.Resource) (bool, error) {
	select {
	case <-time.After(3 * time.Second):
	case <-ctx.Done():
		return false, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.tests++; p.broken(host) {
		return false, errors.New("no Pod starts")
	}
	delete(p.pending, host)
	return host != p.full, nil
}

// provenLab returns a lab with the control planes c1 to c3, and the workers w1 to w40, of which two may fail. The
// suspects have failed as canaries of the step "a".
func provenLab(broken func(host string) bool, suspects ...string) (*lab, *prover) {
	p := &prover{broken: broken, pending: map[string]facts.PendingProof{}}
	for _, host := range suspects {
		p.pending[host] = facts.PendingProof{Steps: []string{"a"}, Canary: true}
	}
	l := &lab{options: run.Options{Prover: p}, groups: []plan.Group{
		{Name: "c", Members: []string{"c1", "c2", "c3"}, AtOnce: 1, StopAfter: 1},
		{Name: "w", AtOnce: 4, Canary: true, StopAfter: 2}}}
	for i := range 40 {
		l.groups[1].Members = append(l.groups[1].Members, fmt.Sprint("w", i+1))
	}
	return l, p
}

func (l *lab) turn(host, name string, c plan.StepChange, prerequisites ...plan.StepID) {
	s := plan.Step{StepID: id(host, name), Disruption: plan.Disruption{Group: host[:1]}}
	if len(prerequisites) > 0 {
		s.Requires = after(prerequisites...)
	}
	l.step(s, c)
}

// begun runs the plan, and returns the steps that began, in order.
func (l *lab) begun(t *testing.T) (steps []string, r run.Result) {
	synctest.Test(t, func(t *testing.T) { r, _ = l.run(t, t.Context()) })
	for _, line := range l.log {
		if _, step, is := strings.Cut(line, " begin "); is {
			steps = append(steps, step)
		}
	}
	return steps, r
}

func everywhere(string) bool { return true }
func nowhere(string) bool    { return false }

func TestRegressionOnACanaryStopsAllGroups(t *testing.T) {
	for _, hosts := range [][]string{{"c1", "c2", "w1", "w2"}, {"w1", "w2", "w3", "c1"}} {
		l, _ := provenLab(everywhere)
		for _, host := range hosts {
			l.turn(host, "a", disrupts)
		}
		steps, r := l.begun(t)
		checkLines(t, "steps", steps, hosts[0]+" a")
		checkLines(t, "failures", failures(r.Failed), hosts[0]+" test after the change: no Pod starts")
	}
}

func TestLargeGroupToleratesARegressionAfterItsCanary(t *testing.T) {
	l, _ := provenLab(func(host string) bool { return host == "w7" })
	for _, host := range l.groups[1].Members {
		l.turn(host, "a", disrupts)
	}
	if steps, r := l.begun(t); len(steps) != 40 || len(r.Failed) != 1 {
		t.Errorf("%d steps began with the failures %v, want 40 with one", len(steps), r.Failed)
	}
}

func TestHostIsTestedOnceAfterItsSteps(t *testing.T) {
	l, p := provenLab(nowhere)
	for _, host := range []string{"c1", "c2"} {
		l.turn(host, "a", disrupts)
		l.turn(host, "b", disrupts, id(host, "a"))
	}
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps, "c1 a", "c1 b", "c2 a", "c2 b")
	if next := l.at("begin c2 a"); next != 5 || p.tests != 2 {
		t.Errorf("c2 began after %d s, and %d tests ran; want 5 s and 2 tests", next, p.tests)
	}
}

func TestRepeatedRunSpreadsNoBadChange(t *testing.T) {
	for name, own := range map[string]plan.StepChange{"same file": {}, "further edit": disrupts} {
		l, _ := provenLab(everywhere, "w1")
		l.turn("c1", "a", disrupts)
		l.turn("w2", "a", disrupts)
		l.turn("w1", "a", own)
		l.turn("w1", "cleanup", disrupts, id("w2", "a"))
		l.turn("w3", "a", repairs)
		steps, r := l.begun(t)
		checkLines(t, name, slices.DeleteFunc(steps, func(s string) bool { return s == "w1 a" }), "w3 a")
		checkLines(t, name, failures(r.Failed), "w1 test after the change: no Pod starts")
	}
}

func TestRollbackStartsOnTheBrokenHost(t *testing.T) {
	l, p := provenLab(nowhere, "w1")
	l.turn("c1", "a", disrupts)
	l.turn("w1", "a", disrupts)
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps, "w1 a", "c1 a")
	if len(p.pending) > 0 {
		t.Errorf("proofs are still pending: %v", p.pending)
	}
}

func TestRollbackMayStartOnHostsThatTheBrokenOneNeeds(t *testing.T) {
	l, _ := provenLab(nowhere, "w1")
	l.turn("c1", "a", disrupts)
	l.turn("w1", "a", disrupts, id("c1", "a"))
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps, "c1 a", "w1 a")
}

func TestBrokenNodeStaysCordoned(t *testing.T) {
	for _, broken := range []bool{false, true} {
		l, _ := provenLab(func(string) bool { return broken })
		l.step(plan.Step{StepID: id("w1", "drain"),
			Disruption: plan.Disruption{Group: "w", Until: id("w1", "uncordon")}}, disrupts)
		l.turn("w1", "a", disrupts, id("w1", "drain"))
		l.step(plan.Step{StepID: id("w1", "uncordon"), Order: plan.Order{Requires: after(id("w1", "a"))}}, adds)
		l.begun(t)
		if got, want := l.at("begin w1 uncordon"), map[bool]int{false: 5, true: -1}[broken]; got != want {
			t.Errorf("broken=%t: the uncordon began at %d s, want %d", broken, got, want)
		}
	}
}

// A repaired etcd member becomes healthy only with a second one, whose host must be able to take its turn meanwhile.
func TestRepairDoesNotDelayTheProofOfItsHost(t *testing.T) {
	l, _ := provenLab(nowhere)
	for _, host := range []string{"c1", "c2"} {
		l.turn(host, "a", disrupts)
		l.turn(host, "etcd", repairs, id(host, "a"))
		l.changes[len(l.changes)-1].Ensures = []resource.Probe{systemd.UnitActive{}}
	}
	l.apply = func(_ context.Context, s plan.StepID) error {
		time.Sleep(map[string]time.Duration{"a": time.Second, "etcd": time.Minute}[s.Name])
		return nil
	}
	if l.begun(t); l.at("begin c2 etcd") != 5 {
		t.Errorf("the second repair did not begin after 5 s:\n%s", strings.Join(l.log, "\n"))
	}
}

func TestInterruptLeavesTheProofPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, p := provenLab(nowhere)
		l.turn("c1", "a", disrupts)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		l.options.Interrupt = ctx.Done()
		if r, _ := l.run(t, t.Context()); !r.Interrupted || len(r.Failed) > 0 || len(p.pending) != 1 {
			t.Errorf("got %+v with the pending proofs %v, want an interrupt with one", r, p.pending)
		}
	})
}

func TestUntestedHostIsNoCanary(t *testing.T) {
	l, p := provenLab(func(host string) bool { return host != "w1" })
	p.full = "w1"
	for _, host := range l.groups[1].Members {
		l.turn(host, "a", disrupts)
	}
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps, "w1 a", "w2 a")
}

func TestProofWaitsForTheHostsImages(t *testing.T) {
	l, _ := provenLab(nowhere)
	l.turn("c1", "a", disrupts)
	l.step(plan.Step{StepID: id("c1", "images"), Order: plan.Order{Requires: after(id("c1", "a"))}}, adds)
	l.turn("c2", "a", disrupts)
	if l.begun(t); l.at("begin c2 a") != 5 {
		t.Errorf("c2 did not begin after 5 s:\n%s", strings.Join(l.log, "\n"))
	}
}

func TestRepeatedRunDoesNotUncordonABrokenNode(t *testing.T) {
	l, _ := provenLab(everywhere, "w1")
	l.step(plan.Step{StepID: id("w1", "uncordon"), Disruption: plan.Disruption{Uncordons: true}}, adds)
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps)
}

func TestHostDoesNotFailDuringItsRepair(t *testing.T) {
	var repaired atomic.Bool
	l, p := provenLab(func(string) bool { return !repaired.Load() })
	l.turn("c1", "a", disrupts)
	l.turn("c1", "api", repairs, id("c1", "a"))
	l.changes[1].Ensures = []resource.Probe{systemd.UnitActive{}}
	l.apply = func(_ context.Context, s plan.StepID) error {
		time.Sleep(time.Minute)
		repaired.Store(s.Name == "api")
		return nil
	}
	if _, r := l.begun(t); len(r.Failed)+len(p.pending) > 0 {
		t.Errorf("got the failures %v and the pending proofs %v, want none", r.Failed, p.pending)
	}
}

func TestOnlyARollbackPassesAHostThatStaysBroken(t *testing.T) {
	for _, rollback := range []bool{false, true} {
		l, p := provenLab(func(host string) bool { return host != "c1" })
		p.pending["w1"] = facts.PendingProof{Steps: []string{"a"}, Canary: true,
			Failure: condition.New(condition.Crashed, "", "no Pod starts")}
		l.options.Rollback = rollback
		for _, host := range []string{"c1", "c2", "c3", "w1"} {
			l.turn(host, "a", disrupts)
		}
		want := []string{"w1 a"}
		if rollback {
			want = append(want, "c1 a", "c2 a") // a new failure still stops it
		}
		steps, _ := l.begun(t)
		checkLines(t, "steps", steps, want...)
	}
}

func TestRollbackPassesNoHostThatFailedWithItsChange(t *testing.T) {
	for name, c := range map[string]struct {
		own       plan.StepChange
		corrected []string
		missing   map[string]string
		passes    bool
	}{
		"the host has nothing to undo": {},
		"another step was undone":      {corrected: []string{"b"}},
		"an earlier run has undone it": {corrected: []string{"a"}, passes: true},
		"the host is unreachable":      {missing: map[string]string{"w1": "no route to host"}, passes: true},
		"the step cannot be observed":  {own: plan.StepChange{Unknown: []plan.Remark{{}}}, passes: true},
	} {
		l, p := provenLab(func(host string) bool { return host == "w1" })
		p.pending["w1"] = facts.PendingProof{Steps: []string{"a", "b"}, Corrected: c.corrected, Canary: true,
			Failure: condition.New(condition.Crashed, "", "no Pod starts")}
		l.options.Rollback, l.missing = true, c.missing
		l.turn("w1", "a", c.own)
		l.turn("c1", "a", disrupts)
		if steps, _ := l.begun(t); slices.Contains(steps, "c1 a") != c.passes {
			t.Errorf("%s: the steps were %q", name, steps)
		}
	}
}

func TestNodesThatAreDrainedTogetherHaveOneCanary(t *testing.T) {
	l, _ := provenLab(func(host string) bool { return host != "w1" })
	for i, change := range []string{"good", "bad", "bad"} {
		host := fmt.Sprint("w", i+1)
		l.step(plan.Step{StepID: id(host, "drain"),
			Disruption: plan.Disruption{Group: "w", Until: id(host, "uncordon")}}, disrupts)
		l.turn(host, change, disrupts, id(host, "drain"))
		l.step(plan.Step{StepID: id(host, "uncordon"), Order: plan.Order{Requires: after(id(host, change))}}, adds)
	}
	steps, _ := l.begun(t)
	if !slices.Contains(steps, "w3 drain") || slices.Contains(steps, "w2 bad") == slices.Contains(steps, "w3 bad") {
		t.Errorf("both nodes must be drained, and only one changed: %q", steps)
	}
}
