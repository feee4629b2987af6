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
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

// prover takes three seconds for a HostProof, which fails on the hosts for which broken returns true.
type prover struct {
	broken func(host string) bool
	// full names a host on which no test Pod fits.
	full string
	// other, if not nil, runs the other kinds of proofs, and guards lists those of the whole cluster.
	other  func(run.Proof) error
	guards []run.Proof

	mu      sync.Mutex
	pending map[string]run.Proof
	tests   int
	drains  []drain.Drain
}

func (*prover) Covers(string) bool { return true }

func (*prover) QueueDrains(context.Context, []string) {}

func (*prover) ExamineDrain(context.Context, drain.Drain, []string) run.Hold { return run.Hold{} }

func (*prover) BlockingBudget(context.Context, drain.Drain) string { return "" }

func (p *prover) BeginDrain(_ context.Context, d drain.Drain) drain.Drain {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drains = append(p.drains, d)
	return d
}

func (*prover) Planned(*plan.Plan) {}

func (p *prover) Pending() []run.Proof {
	p.mu.Lock()
	defer p.mu.Unlock()
	proofs := slices.Clone(p.guards)
	for _, host := range slices.Sorted(maps.Keys(p.pending)) {
		c := p.pending[host]
		c.Host = host
		proofs = append(proofs, c)
	}
	return proofs
}

func (p *prover) Begin(_ context.Context, host string, c run.Change) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending[host] = run.Proof{Steps: append(p.pending[host].Steps, c.Step), Canary: c.Canary}
}

func (p *prover) Run(ctx context.Context, c run.Proof) run.Verdict {
	if c.Kind != run.HostProof {
		return run.Verdict{Err: p.runOther(c)}
	}
	if err := resource.Sleep(ctx, 3*time.Second); err != nil {
		return run.Verdict{Err: err}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.tests++
	if p.broken(c.Host) {
		return run.Verdict{Err: errors.New("no Pod starts")}
	}
	return run.Verdict{PodRan: c.Host != p.full}
}

func (p *prover) runOther(c run.Proof) error {
	if p.other != nil {
		if err := p.other(c); err != nil {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.pending, c.Host)
	return nil
}

// provingLab returns a lab with the control planes c1 to c3, and the workers w1 to w40, of which two may fail. The
// suspects have failed as canaries of the step "a".
func provingLab(broken func(host string) bool, suspects ...string) (*lab, *prover) {
	p := &prover{broken: broken, pending: map[string]run.Proof{}}
	for _, host := range suspects {
		p.pending[host] = run.Proof{Steps: []plan.Key{"a"}, Canary: true}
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
		l, _ := provingLab(everywhere)
		for _, host := range hosts {
			l.turn(host, "a", disrupts)
		}
		steps, r := l.begun(t)
		checkLines(t, "steps", steps, hosts[0]+" a")
		checkLines(t, "failures", failures(r.Failed), hosts[0]+" test after the change: no Pod starts")
	}
}

func TestLargeGroupToleratesARegressionAfterItsCanary(t *testing.T) {
	l, _ := provingLab(func(host string) bool { return host == "w7" })
	for _, host := range l.groups[1].Members {
		l.turn(host, "a", disrupts)
	}
	if steps, r := l.begun(t); len(steps) != 40 || len(r.Failed) != 1 {
		t.Errorf("%d steps began with the failures %v, want 40 with one", len(steps), r.Failed)
	}
}

func TestHostIsTestedOnceAfterItsSteps(t *testing.T) {
	l, p := provingLab(nowhere)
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

func TestCheckLearnsSinceWhenItsHostHasBeenHealthy(t *testing.T) {
	l, p := provingLab(nowhere)
	l.options.HealthyFor = 12 * time.Second
	l.step(plan.Step{StepID: id("c1", "a"), Disruption: plan.Disruption{Group: "c"},
		Health: plan.Health{Steady: true, Ensures: []resource.Probe{systemd.UnitActive{Name: "a"}}}}, disrupts)
	// The service comes up at once, fails from the fifth to the eighth second, and then stays healthy.
	l.check = func(plan.StepID) (map[string]string, error) {
		if since := time.Since(l.start); since > 5*time.Second && since < 8*time.Second {
			return map[string]string{"unit-active a": "down"}, nil
		}
		return nil, nil
	}

	var settled, checked time.Duration
	p.other = func(c run.Proof) error {
		settled = c.SettledAt.Sub(l.start).Truncate(time.Second)
		checked = time.Since(l.start).Truncate(time.Second)
		return nil
	}
	l.begun(t)
	if settled != 8*time.Second || checked != 23*time.Second {
		t.Errorf("the check after %s counts from %s; want 23s and 8s", checked, settled)
	}
}

func TestRepeatedRunSpreadsNoBadChange(t *testing.T) {
	for name, own := range map[string]plan.StepChange{"same file": {}, "further edit": disrupts} {
		l, _ := provingLab(everywhere, "w1")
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
	l, p := provingLab(nowhere, "w1")
	l.turn("c1", "a", disrupts)
	l.turn("w1", "a", disrupts)
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps, "w1 a", "c1 a")
	if len(p.pending) > 0 {
		t.Errorf("checks are still pending: %v", p.pending)
	}
}

func TestRollbackMayStartOnHostsThatTheBrokenOneNeeds(t *testing.T) {
	l, _ := provingLab(nowhere, "w1")
	l.turn("c1", "a", disrupts)
	l.turn("w1", "a", disrupts, id("c1", "a"))
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps, "c1 a", "w1 a")
}

func TestBrokenNodeStaysCordoned(t *testing.T) {
	for _, broken := range []bool{false, true} {
		l, _ := provingLab(func(string) bool { return broken })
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
func TestRepairDoesNotDelayTheCheckOfItsHost(t *testing.T) {
	l, _ := provingLab(nowhere)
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

func TestInterruptLeavesTheCheckPending(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, p := provingLab(nowhere)
		l.turn("c1", "a", disrupts)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		l.options.Interrupt = ctx.Done()
		if r, _ := l.run(t, t.Context()); !r.Interrupted || len(r.Failed) > 0 || len(p.pending) != 1 {
			t.Errorf("got %+v with the pending checks %v, want an interrupt with one", r, p.pending)
		}
	})
}

func TestUntestedHostIsNoCanary(t *testing.T) {
	l, p := provingLab(func(host string) bool { return host != "w1" })
	p.full = "w1"
	for _, host := range l.groups[1].Members {
		l.turn(host, "a", disrupts)
	}
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps, "w1 a", "w2 a")
}

func TestCheckWaitsForTheHostsImages(t *testing.T) {
	l, _ := provingLab(nowhere)
	l.turn("c1", "a", disrupts)
	l.step(plan.Step{StepID: id("c1", "images"), Order: plan.Order{Requires: after(id("c1", "a"))}}, adds)
	l.turn("c2", "a", disrupts)
	if l.begun(t); l.at("begin c2 a") != 5 {
		t.Errorf("c2 did not begin after 5 s:\n%s", strings.Join(l.log, "\n"))
	}
}

func TestRepeatedRunDoesNotUncordonABrokenNode(t *testing.T) {
	l, _ := provingLab(everywhere, "w1")
	l.step(plan.Step{StepID: id("w1", "uncordon"), Disruption: plan.Disruption{Uncordons: true}}, adds)
	steps, _ := l.begun(t)
	checkLines(t, "steps", steps)
}

func TestHostDoesNotFailDuringItsRepair(t *testing.T) {
	var repaired atomic.Bool
	l, p := provingLab(func(string) bool { return !repaired.Load() })
	l.turn("c1", "a", disrupts)
	l.turn("c1", "api", repairs, id("c1", "a"))
	l.changes[1].Ensures = []resource.Probe{systemd.UnitActive{}}
	l.apply = func(_ context.Context, s plan.StepID) error {
		time.Sleep(time.Minute)
		repaired.Store(s.Name == "api")
		return nil
	}

	if _, r := l.begun(t); len(r.Failed)+len(p.pending) > 0 {
		t.Errorf("got the failures %v and the pending checks %v, want none", r.Failed, p.pending)
	}
}

func TestOnlyARollbackPassesAHostThatStaysBroken(t *testing.T) {
	for _, rollback := range []bool{false, true} {
		l, p := provingLab(func(host string) bool { return host != "c1" })
		p.pending["w1"] = run.Proof{Steps: []plan.Key{"a"}, Canary: true,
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
		corrected []plan.Key
		missing   map[string]string
		passes    bool
	}{
		"the host has nothing to undo": {},
		"another step was undone":      {corrected: []plan.Key{"b"}},
		"an earlier run has undone it": {corrected: []plan.Key{"a"}, passes: true},
		"the host is unreachable":      {missing: map[string]string{"w1": "no route to host"}, passes: true},
		"the step cannot be observed":  {own: plan.StepChange{Unknown: []plan.Remark{{}}}, passes: true},
	} {
		l, p := provingLab(func(host string) bool { return host == "w1" })
		p.pending["w1"] = run.Proof{Steps: []plan.Key{"a", "b"}, Corrected: c.corrected, Canary: true,
			Failure: condition.New(condition.Crashed, "", "no Pod starts")}
		l.options.Rollback = true
		l.missing = c.missing
		l.turn("w1", "a", c.own)
		l.turn("c1", "a", disrupts)
		if steps, _ := l.begun(t); slices.Contains(steps, "c1 a") != c.passes {
			t.Errorf("%s: the steps were %q", name, steps)
		}
	}
}

func TestNodesThatAreDrainedTogetherHaveOneCanary(t *testing.T) {
	l, _ := provingLab(func(host string) bool { return host != "w1" })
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

// drainAndChange adds the steps that drain a worker, change it and uncordon it.
func (l *lab) drainAndChange(host string) {
	l.step(plan.Step{StepID: id(host, "drain"), Resources: []resource.Resource{drain.Drain{Node: host, Returns: true}},
		Disruption: plan.Disruption{Group: "w", Until: id(host, "uncordon")}}, disrupts)
	l.turn(host, "a", disrupts, id(host, "drain"))
	l.step(plan.Step{StepID: id(host, "uncordon"), Order: plan.Order{Requires: after(id(host, "a"))}}, adds)
}

func TestConcurrentDrainsKnowWhichStartedEarlier(t *testing.T) {
	l, p := provingLab(nowhere)
	for _, node := range []string{"w1", "w2", "w3"} {
		l.step(plan.Step{StepID: id(node, "drain"), Resources: []resource.Resource{drain.Drain{Node: node}}}, adds)
	}

	l.begun(t)
	var got []string
	for _, d := range p.drains {
		got = append(got, d.Node+":"+strings.Join(d.Earlier, ","))
	}
	slices.Sort(got)
	checkLines(t, "earlier drains", got, "w1:", "w2:w1", "w3:w1,w2")
}

func TestWorkloadsAreCheckedAfterTheUncordonWhileTheHostKeepsItsSlot(t *testing.T) {
	l, p := provingLab(nowhere)
	l.drainAndChange("w1")
	l.drainAndChange("w2")
	l.step(plan.Step{StepID: id("c1", "later"), Order: plan.Order{Requires: after(id("w1", "uncordon"))}}, adds)
	p.other = func(run.Proof) error {
		time.Sleep(time.Minute)
		return nil
	}

	l.begun(t)
	for line, want := range map[string]int{"begin w1 uncordon": 5, "begin w2 drain": 66, "begin c1 later": 66} {
		if got := l.at(line); got != want {
			t.Errorf("%q after %d s, want %d s:\n%s", line, got, want, strings.Join(l.log, "\n"))
		}
	}
}

func TestBrokenWorkloadsStopTheRolloutAndItsRerun(t *testing.T) {
	l, p := provingLab(nowhere)
	l.drainAndChange("w1")
	l.drainAndChange("w2")
	l.step(plan.Step{StepID: id("c1", "later"), Order: plan.Order{Requires: after(id("w1", "uncordon"))}}, adds)
	p.other = func(run.Proof) error { return errors.New("a DaemonSet is not ready") }

	steps, r := l.begun(t)
	checkLines(t, "steps", steps, "w1 drain", "w1 a", "w1 uncordon")
	checkLines(t, "failures", failures(r.Failed), "w1 test after the change: a DaemonSet is not ready")

	rerun, _ := provingLab(nowhere)
	rerun.options.Prover = p
	p.pending["w1"] = run.Proof{Kind: run.WorkloadsProof, Steps: []plan.Key{plan.DrainKey}, Evicted: true}
	rerun.drainAndChange("w2")
	steps, _ = rerun.begun(t)
	checkLines(t, "steps of the rerun", steps)
}
