package run_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// lab executes plans on fake hosts that the test controls, in fake time.
type lab struct {
	steps   []plan.Step
	changes []plan.StepChange
	groups  []plan.Group
	pacing  plan.Pacing
	missing map[string]string
	blocked []plan.Finding
	options run.Options

	// apply is called to execute each step. If it is nil, each step takes one second.
	apply func(ctx context.Context, step plan.StepID) error
	// inVain makes steps succeed without changing anything.
	inVain bool
	// partly, if not nil, returns a resource that a step changes before it fails.
	partly func() resource.ID
	// check, if not nil, returns the failing probes of a step.
	check func(step plan.StepID) (map[string]string, error)
	// progress is the Progress of those probes.
	progress int
	// connect, if not nil, returns the error of connecting to a host.
	connect func(host string) error
	// waits names a host for which connecting blocks until the context is done.
	waits string
	// finishing, if not nil, is called when a host is told to finish.
	finishing func(host string)

	mu      sync.Mutex
	start   time.Time
	log     []string // lines such as "3 begin m1 a", each starting with its time in seconds
	busy    map[string]bool
	most    int // maximum number of hosts worked on at once
	removed []resource.ID
	failed  []string // steps with a StepFailed event, such as "m1 a"
	finish  map[string]chan struct{}
}

func id(host, name string) plan.StepID { return plan.StepID{Host: host, Name: name} }

// step adds a step that has work to do.
func (l *lab) step(s plan.Step, change plan.StepChange) {
	l.steps = append(l.steps, s)
	change.Step, change.ID = s, s.StepID
	l.changes = append(l.changes, change)
}

var (
	file = resource.ID{Kind: "file", Name: "/a"}
	adds = plan.StepChange{Changes: []plan.ResourceChange{{Resource: file, Action: plan.Create,
		Changes: []resource.Change{{What: "present"}}}}}
	disrupts = plan.StepChange{Changes: []plan.ResourceChange{{Resource: file, Action: plan.Update,
		Changes: []resource.Change{{What: "restart", Disturbs: true}}}}}
	// repairs is a disruptive change on a host that is already unhealthy.
	repairs = plan.StepChange{Changes: disrupts.Changes,
		Unhealthy: []plan.Remark{{Resource: file, Text: "it fell over"}}}
)

func after(ids ...plan.StepID) []plan.Prerequisite { return []plan.Prerequisite{plan.After(ids...)} }

// run executes the plan. It must be called in a synctest bubble.
func (l *lab) run(t *testing.T, ctx context.Context) (r run.Result, err error) {
	t.Helper()
	l.start, l.busy, l.finish = time.Now(), map[string]bool{}, map[string]chan struct{}{}
	hosts := map[string]bool{}
	for _, s := range l.steps {
		hosts[s.Host] = true
	}
	p := &plan.Plan{Steps: l.changes, Graph: l.steps, Groups: l.groups, Missing: l.missing, Problems: l.blocked,
		Hosts: slices.Sorted(maps.Keys(hosts)), Pacing: l.pacing}
	o := l.options
	// tests that need a longer healthy period set it themselves
	o.HealthyFor = cmp.Or(o.HealthyFor, time.Nanosecond)
	o.Host = func(ctx context.Context, name string) (run.Host, error) {
		if l.waits == name {
			<-ctx.Done()
			return nil, &agent.LostError{Host: name, Err: errors.New("the handshake was cut")}
		}
		if l.connect != nil {
			if err := l.connect(name); err != nil {
				return nil, err
			}
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.finish[name] == nil {
			l.finish[name] = make(chan struct{})
		}
		return &host{l, name, l.finish[name]}, nil
	}
	var events []event.Event
	o.Events = func(v event.Event) {
		l.mu.Lock()
		defer l.mu.Unlock()
		events = append(events, v)
	}
	r, err = run.Run(ctx, p, o)
	for _, v := range events {
		if v.Time.IsZero() {
			t.Errorf("event without a time: %+v", v)
		}
	}
	begun := map[string]int{}
	for _, v := range events {
		switch v.Kind {
		case event.StepStarted:
			begun[v.Host+" "+v.Step]++
		case event.StepDone:
			if begun[v.Host+" "+v.Step] != 1 {
				t.Errorf("%s %s finished but started %d times", v.Host, v.Step, begun[v.Host+" "+v.Step])
			}
		case event.StepFailed:
			l.failed = append(l.failed, v.Host+" "+v.Step)
		case event.StepRetried, event.StepWaiting, event.RunInterrupted:
			l.log = append(l.log, fmt.Sprintf("%d %s %s: %s", int(v.Time.Sub(l.start).Seconds()), v.Kind, v.Host,
				v.Message))
		}
	}
	return r, err
}

func (l *lab) record(what string, s plan.StepID) {
	l.log = append(l.log, fmt.Sprintf("%d %s %s", int(time.Since(l.start).Seconds()), what, s))
}

// at returns the time of a log line in seconds after the start, or -1 if there is no such line.
func (l *lab) at(what string) int {
	for _, line := range l.log {
		var n int
		if _, rest, _ := strings.Cut(line, " "); rest == what {
			_, _ = fmt.Sscan(line, &n)
			return n
		}
	}
	return -1
}

type host struct {
	l      *lab
	name   string
	finish chan struct{}
}

func (h *host) Apply(ctx context.Context, s plan.Step, progress func(agent.Progress)) error {
	l := h.l
	l.mu.Lock()
	l.record("begin", s.StepID)
	l.busy[h.name] = true
	l.most = max(l.most, len(l.busy))
	l.mu.Unlock()
	did := file
	progress(agent.Progress{Resource: did, Phase: agent.Begin})
	err := error(nil)
	if l.apply != nil {
		err = l.apply(ctx, s.StepID)
	} else {
		time.Sleep(time.Second)
	}
	if err != nil && l.partly != nil {
		did = l.partly()
	}
	if err == nil || l.partly != nil {
		progress(agent.Progress{Resource: did, Phase: agent.End, Changed: !l.inVain})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.busy, h.name)
	l.record("end", s.StepID)
	select {
	case <-h.finish:
		return context.Canceled
	default:
		return err
	}
}

func (h *host) Remove(_ context.Context, ids []resource.ID, _ func(agent.Progress)) error {
	h.l.mu.Lock()
	defer h.l.mu.Unlock()
	h.l.removed = append(h.l.removed, ids...)
	return nil
}

func (h *host) Reset(context.Context, func(agent.Progress)) error {
	h.l.mu.Lock()
	defer h.l.mu.Unlock()
	h.l.record("reset", id(h.name, ""))
	return nil
}

func (h *host) ResetWithData(context.Context, func(agent.Progress)) error {
	h.l.mu.Lock()
	defer h.l.mu.Unlock()
	h.l.record("reset with data", id(h.name, ""))
	return nil
}

func (h *host) Check(_ context.Context, probes []resource.Probe) (condition.Set, error) {
	if h.l.check == nil {
		return nil, nil
	}
	messages, err := h.l.check(id(h.name, probes[0].ID().Name))
	failing := condition.Set{}
	for probe, message := range messages {
		failing[probe] = condition.Condition{Reason: condition.NotReady, Message: message, Progress: h.l.progress}
	}
	return failing, err
}

func (h *host) Finish() {
	if h.l.finishing != nil {
		h.l.finishing(h.name)
	}
	close(h.finish)
}

// failures formats failed or skipped steps and sorts them.
func failures(list []run.Failure) []string {
	var all []string
	for _, f := range list {
		all = append(all, f.Step.String()+": "+f.Err.Error())
	}
	slices.Sort(all)
	return all
}

func checkLines(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n  %s\nwant:\n  %s", what, strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

func TestStepsStartWhenTheirConditionsHold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.step(plan.Step{StepID: id("m1", "a")}, adds)
		l.step(plan.Step{StepID: id("m2", "a")}, adds)
		l.step(plan.Step{StepID: id("m3", "any"),
			Order: plan.Order{
				Requires: []plan.Prerequisite{{Name: "one",
					Of: []plan.StepID{id("m1", "a"), id("m2", "a")}, AtLeast: 1}}}},
			adds)
		l.step(plan.Step{StepID: id("m4", "all"),
			Order: plan.Order{Requires: after(id("m1", "a"), id("m2", "a"))}}, adds)
		l.steps = append(l.steps, plan.Step{StepID: id("m5", "done")}) // a no-op step counts as done
		l.step(plan.Step{StepID: id("m5", "b"), Order: plan.Order{Requires: after(id("m5", "done"))}}, adds)
		l.apply = func(_ context.Context, s plan.StepID) error {
			time.Sleep(map[string]time.Duration{"m1": 2, "m2": 5}[s.Host] * time.Second)
			return nil
		}
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 5 || len(r.Failed)+len(r.Skipped) > 0 || r.Interrupted {
			t.Errorf("%+v, %v", r, err)
		}
		for what, want := range map[string]int{"begin m3 any": 2, "begin m4 all": 5, "begin m5 b": 0} {
			if got := l.at(what); got != want {
				t.Errorf("%s after %d s, want %d s; all: %q", what, got, want, l.log)
			}
		}
	})
}

// TestOrderHoldsByWhatIsThere checks that steps keep their order when there are no-op steps between them. A failure
// before a no-op step does not stop a harmless step after it.
func TestOrderHoldsByWhatIsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		for _, host := range []string{"m1", "m2"} {
			l.step(plan.Step{StepID: id(host, "first")}, adds)
			l.steps = append(l.steps,
				plan.Step{StepID: id(host, "there"), Order: plan.Order{Requires: after(id(host, "first"))}},
				plan.Step{StepID: id(host, "there, too"), Order: plan.Order{Requires: after(id(host, "there"))}})
			l.step(plan.Step{StepID: id(host, "last"),
				Order: plan.Order{Requires: after(id(host, "there, too"))}}, adds)
		}
		l.apply = func(_ context.Context, s plan.StepID) error {
			time.Sleep(2 * time.Second)
			if s == id("m2", "first") {
				return resource.BlockedError{Reason: "no"}
			}
			return nil
		}
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 3 || len(r.Failed) != 1 || len(r.Skipped) > 0 || r.Interrupted {
			t.Errorf("%+v, %v", r, err)
		}
		for _, host := range []string{"m1", "m2"} {
			if got := l.at("begin " + host + " last"); got != 2 {
				t.Errorf("%s last started after %d s, want 2 s; log: %q", host, got, l.log)
			}
		}
	})
}

// TestSkipped checks that after a failure, steps whose conditions can no longer hold are skipped with the original
// cause, and the others still run.
func TestSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		broken := id("m1", "broken")
		l.step(plan.Step{StepID: broken}, adds)
		l.step(plan.Step{StepID: id("m2", "fine")}, adds)
		l.step(plan.Step{StepID: id("m1", "next"), Order: plan.Order{Requires: after(broken)}}, adds)
		l.step(plan.Step{StepID: id("m1", "last"), Order: plan.Order{Requires: after(id("m1", "next"))}}, adds)
		l.step(plan.Step{StepID: id("m2", "any"),
			Order: plan.Order{
				Requires: []plan.Prerequisite{{Name: "one",
					Of: []plan.StepID{broken, id("m2", "fine")}, AtLeast: 1}}}}, adds)
		l.step(plan.Step{StepID: id("m2", "both"),
			Order: plan.Order{
				Requires: []plan.Prerequisite{{Name: "two",
					Of: []plan.StepID{broken, id("m2", "fine")}, AtLeast: 2}}}}, adds)
		cause := resource.BlockedError{Reason: "the disk is full"}
		l.apply = func(_ context.Context, s plan.StepID) error {
			if s == broken {
				return cause
			}
			return nil
		}
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 2 {
			t.Errorf("%+v, %v", r, err)
		}
		checkLines(t, "failed", failures(r.Failed), "m1 broken: the disk is full")
		checkLines(t, "skipped", failures(r.Skipped),
			`m1 last: step "broken" failed on m1`,
			`m1 next: step "broken" failed on m1`,
			`m2 both: step "broken" failed on m1`)
		for _, f := range r.Skipped {
			if !errors.Is(f.Err, cause) {
				t.Errorf("the error of %s does not wrap the original cause", f.Step)
			}
		}
	})
}

// TestNotBegun covers hosts and steps that the plan already reports as unreachable, blocked or unknown.
func TestNotBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.missing = map[string]string{"m1": "no route to host"}
		l.blocked = []plan.Finding{{Host: "m2", Message: "its clock is off", Blocks: true},
			{Host: "m3", Message: "it is old"}}
		l.steps = append(l.steps, plan.Step{StepID: id("m1", "a")})
		l.step(plan.Step{StepID: id("m2", "a")}, adds)
		l.step(plan.Step{StepID: id("m3", "a")}, adds)
		l.step(plan.Step{StepID: id("m3", "b"), Order: plan.Order{Requires: after(id("m1", "a"))}}, adds)
		l.step(plan.Step{StepID: id("m3", "c"), Order: plan.Order{Requires: after(id("m2", "a"))}}, adds)
		l.step(plan.Step{StepID: id("m3", "unknown")}, plan.StepChange{Changes: adds.Changes,
			Unknown: []plan.Remark{{Resource: file, Text: "input/output error"}}})
		l.step(plan.Step{StepID: id("m3", "blocked")}, plan.StepChange{Changes: adds.Changes,
			Blocked: []plan.Remark{{Resource: file, Text: "it is a directory"}}})
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 1 {
			t.Errorf("%+v, %v", r, err)
		}
		checkLines(t, "failed", failures(r.Failed), // hosts that the plan reported are not listed again
			"m3 blocked: file /a: it is a directory",
			"m3 unknown: file /a: current state is unknown: input/output error")
		// A step with a resource that could not be observed emits a skipped event, not a failed event.
		checkLines(t, "StepFailed events", l.failed, "m3 blocked")
		checkLines(t, "skipped", failures(r.Skipped),
			"m3 b: m1 is unreachable: no route to host", "m3 c: m2 is blocked: its clock is off")
		if !errors.Is(r.Failed[0].Err, run.ErrUnknown) && !errors.Is(r.Failed[1].Err, run.ErrUnknown) {
			t.Error("no failure wraps ErrUnknown")
		}
	})
}

// TestHostGivenUp checks that when a host is lost for good, steps on other hosts that wait for it fail, whether or not
// they have started.
func TestHostGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lab{options: run.Options{Attempts: 3}}
		l.step(plan.Step{StepID: id("m1", "etcd")}, adds)
		l.step(plan.Step{StepID: id("m2", "other")}, adds)
		l.step(plan.Step{StepID: id("m2", "begun"), Disruption: plan.Disruption{Target: "m1"}}, adds)
		l.step(plan.Step{StepID: id("m2", "waits"), Disruption: plan.Disruption{Target: "m1"},
			Order: plan.Order{Requires: after(id("m2", "other"))}}, adds)
		l.step(plan.Step{StepID: id("m2", "builds on it"), Order: plan.Order{Requires: after(id("m2", "begun"))}}, adds)
		l.apply = func(ctx context.Context, s plan.StepID) error {
			switch s.Name {
			case "etcd":
				return &agent.LostError{Host: "m1", Err: errors.New("no route to host")}
			case "other":
				time.Sleep(10 * time.Second)
				return nil
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(time.Hour):
				return nil
			}
		}
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 1 || r.Interrupted {
			t.Errorf("%+v, %v", r, err)
		}
		if seconds := int(time.Since(l.start).Seconds()); seconds != 10 {
			t.Errorf("it took %d s, want 10 s: %q", seconds, l.log)
		}
		lost := (&agent.LostError{Host: "m1", Err: errors.New("no route to host")}).Error()
		checkLines(t, "failed", failures(r.Failed), "m1 etcd: "+lost+" (after 3 attempts)",
			"m2 begun: m1 became unreachable", "m2 waits: m1 became unreachable")
		checkLines(t, "skipped", failures(r.Skipped), `m2 builds on it: step "begun" failed on m2`)
	})
}

// TestBadConnection checks that a host that keeps losing its connection is given up if, and only if, its step makes no
// progress.
func TestBadConnection(t *testing.T) {
	for _, further := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			lost := 0
			l := lab{partly: func() resource.ID {
				if further {
					return resource.ID{Kind: "file", Name: fmt.Sprint(lost)}
				}
				return file
			}}
			l.step(plan.Step{StepID: id("m1", "a")}, adds)
			l.apply = func(context.Context, plan.StepID) error {
				if lost++; lost > 20 {
					return nil
				}
				return &agent.LostError{Host: "m1", Err: errors.New("connection reset")}
			}
			r, err := l.run(t, t.Context())
			if err != nil || further && (r.Done != 1 || time.Since(l.start) > time.Minute) || !further &&
				(len(r.Failed) != 1 || lost != 5) {
				t.Errorf("progress %t: %+v, %v after %d lost connections and %v", further, r, err, lost, time.Since(l.start))
			}
		})
	}
}

// TestLostLocksDoNotMarkHostAsLost checks that a step that fails because the run lost its locks does not mark its host
// as lost.
func TestLostLocksDoNotMarkHostAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lab{options: run.Options{Attempts: 1}}
		l.step(plan.Step{StepID: id("m1", "etcd")}, adds)
		l.step(plan.Step{StepID: id("m2", "node m1"), Disruption: plan.Disruption{Target: "m1"}}, adds)
		l.apply = func(_ context.Context, s plan.StepID) error {
			if s.Host == "m1" {
				return &agent.LostError{Host: "the run", Err: errors.New("its locks are gone")}
			}
			time.Sleep(time.Minute)
			return nil
		}
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 1 || len(r.Failed) != 1 {
			t.Errorf("got %+v, %v; want the step on m1 to fail, and the step about m1 on m2 to finish", r, err)
		}
	})
}

// TestHeldBack checks that when a failure stops a rollout, steps that depend on a host which was never touched report
// the stopped rollout as their reason, not a failure of that host.
func TestHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.members(2, plan.Group{AtOnce: 1, StopAfter: 1}, func(int) plan.StepChange { return disrupts })
		l.step(plan.Step{StepID: id("m2", "next"), Order: plan.Order{Requires: after(id("m2", "restart"))}}, adds)
		l.steps = append(l.steps, plan.Step{StepID: id("m2", "there"),
			Order: plan.Order{Requires: after(id("m2", "restart"))}})
		l.step(plan.Step{StepID: id("m3", "other"), Order: plan.Order{Requires: after(id("m2", "there"))}}, adds)
		l.apply = func(_ context.Context, s plan.StepID) error {
			if s.Host == "m3" {
				return nil
			}
			return resource.BlockedError{Reason: "no"}
		}
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 1 {
			t.Errorf("%+v, %v", r, err)
		}
		const why = "m1 failed, so no more hosts are disrupted"
		checkLines(t, "skipped", failures(r.Skipped), "m2 next: "+why, "m2 restart: "+why)
	})
}

func TestNothingIsDoneWhereTheClusterIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.blocked = []plan.Finding{{Message: "two clusters", Blocks: true}}
		l.step(plan.Step{StepID: id("m1", "a")}, adds)
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 0 || len(l.log) > 0 {
			t.Errorf("%+v, %v, %q", r, err, l.log)
		}
	})
}

// members adds a disruption group of n hosts, each with one step that has work.
func (l *lab) members(n int, g plan.Group, change func(i int) plan.StepChange) {
	g.Name = "members"
	for i := range n {
		h := fmt.Sprintf("m%d", i+1)
		g.Members = append(g.Members, h)
		l.step(plan.Step{StepID: id(h, "restart"), Disruption: plan.Disruption{Group: g.Name},
			Health: plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: "restart"}}}}, change(i))
	}
	l.groups = append(l.groups, g)
}

func TestGroups(t *testing.T) {
	always := func(c plan.StepChange) func(int) plan.StepChange { return func(int) plan.StepChange { return c } }
	fails := func(hosts ...string) func(context.Context, plan.StepID) error {
		return func(_ context.Context, s plan.StepID) error {
			time.Sleep(time.Second)
			if slices.Contains(hosts, s.Host) {
				return resource.BlockedError{Reason: "no"}
			}
			return nil
		}
	}
	for _, c := range []struct {
		name   string
		n      int
		group  plan.Group
		change func(int) plan.StepChange
		apply  func(context.Context, plan.StepID) error
		gone   string // a host that is unreachable from the start
		// The expected duration, maximum number of hosts worked on at once, and numbers of done, failed and skipped
		// steps.
		seconds, most, done, failed, skipped int
		why                                  string // expected error of the last skipped step
	}{
		{name: "one at a time", n: 4, group: plan.Group{AtOnce: 1}, change: always(disrupts), seconds: 4, most: 1,
			done: 4},
		{name: "two at a time", n: 4, group: plan.Group{AtOnce: 2}, change: always(disrupts), seconds: 2, most: 2,
			done: 4},
		{name: "the canary goes first", n: 5, group: plan.Group{AtOnce: 2, Canary: true}, change: always(disrupts),
			seconds: 3, most: 2, done: 5},
		{name: "the canary fails", n: 5, group: plan.Group{AtOnce: 2, Canary: true, StopAfter: 1},
			change: always(disrupts), apply: fails("m1"),
			seconds: 1, most: 1, failed: 1, skipped: 4, why: "m1 failed, so no more hosts are disrupted"},
		{name: "stop after two failures", n: 6, group: plan.Group{AtOnce: 1, StopAfter: 2}, change: always(disrupts),
			apply:   fails("m2", "m4"),
			seconds: 4, most: 1, done: 2, failed: 2, skipped: 2, why: "m2, m4 failed, so no more hosts are disrupted"},
		{name: "no limit on failures", n: 3, group: plan.Group{AtOnce: 1}, change: always(disrupts),
			apply: fails("m1", "m2", "m3"), seconds: 3, most: 1, failed: 3},
		{name: "additions are not disruptive", n: 4, group: plan.Group{AtOnce: 1, MinHealthy: 4}, change: always(adds),
			seconds: 1, most: 4, done: 4},
		{name: "repairs need no slot", n: 4, group: plan.Group{AtOnce: 1},
			change:  func(i int) plan.StepChange { return []plan.StepChange{disrupts, repairs, repairs, repairs}[i] },
			seconds: 1, most: 4, done: 4},
		{name: "a majority stays healthy", n: 3, group: plan.Group{AtOnce: 3, MinHealthy: 2}, change: always(disrupts),
			seconds: 3, most: 1, done: 3},
		{name: "too few are healthy", n: 3, group: plan.Group{AtOnce: 1, MinHealthy: 2}, apply: fails("m1"),
			change:  func(i int) plan.StepChange { return []plan.StepChange{repairs, disrupts, disrupts}[i] },
			seconds: 1, most: 1, failed: 1, skipped: 2,
			why: "2 of the other members must be healthy to disrupt this host, and 1 is"},
		{name: "the broken one is repaired first", n: 3, group: plan.Group{AtOnce: 3, MinHealthy: 2},
			change:  func(i int) plan.StepChange { return []plan.StepChange{disrupts, disrupts, repairs}[i] },
			seconds: 3, most: 1, done: 3},
		{name: "one member is unreachable", n: 3, group: plan.Group{AtOnce: 1, MinHealthy: 2}, gone: "m1",
			change: always(disrupts),
			most:   0, skipped: 2, why: "2 of the other members must be healthy to disrupt this host, and 1 is"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := lab{apply: c.apply}
				l.members(c.n, c.group, c.change)
				if c.gone != "" {
					l.missing = map[string]string{c.gone: "no route to host"}
					// A plan has no steps for an unreachable host.
					l.steps = slices.DeleteFunc(l.steps, func(s plan.Step) bool { return s.Host == c.gone })
					l.changes = slices.DeleteFunc(l.changes, func(s plan.StepChange) bool { return s.Host == c.gone })
				}
				r, err := l.run(t, t.Context())
				if err != nil || r.Done != c.done || len(r.Failed) != c.failed || len(r.Skipped) != c.skipped {
					t.Errorf("%+v, %v", r, err)
				}
				if seconds := int(time.Since(l.start).Seconds()); seconds != c.seconds || l.most != c.most {
					t.Errorf("it took %d s with %d at once, want %d s with %d: %q", seconds, l.most, c.seconds, c.most,
						l.log)
				}
				if c.why != "" && (len(r.Skipped) == 0 || r.Skipped[len(r.Skipped)-1].Err.Error() != c.why) {
					t.Errorf("skipped = %+v, want the last with the error %q", r.Skipped, c.why)
				}
			})
		})
	}
}

// TestStepsOfOneHostFollow runs two steps on each of two hosts. A host's second step starts as soon as that host is
// healthy, but the second host waits until the first has stayed healthy for a while.
func TestStepsOfOneHostFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lab{
			options: run.Options{HealthyFor: 12 * time.Second},
			groups:  []plan.Group{{Name: "members", Members: []string{"m1", "m2"}, AtOnce: 1, StopAfter: 1}},
		}
		healthy := []resource.Probe{systemd.UnitActive{Name: "program"}}
		for _, host := range []string{"m1", "m2"} {
			l.step(plan.Step{StepID: id(host, "etcd"), Disruption: plan.Disruption{Group: "members"},
				Health: plan.Health{Ensures: healthy}}, disrupts)
			l.step(plan.Step{StepID: id(host, "kubelet"), Disruption: plan.Disruption{Group: "members"},
				Health: plan.Health{Ensures: healthy}, Order: plan.Order{Requires: after(id(host, "etcd"))}}, disrupts)
		}
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 4 {
			t.Errorf("%+v, %v", r, err)
		}
		for what, want := range map[string]int{"begin m1 etcd": 0, "begin m1 kubelet": 1, "begin m2 etcd": 14,
			"begin m2 kubelet": 15} {
			if got := l.at(what); got != want {
				t.Errorf("%s after %d s; want %d", what, got, want)
			}
		}
	})
}

// TestNoLongerHealthy checks that the next step on a host does not start if the host was only briefly healthy. After a
// step with the Steady flag, the next step always waits for the full healthy period.
func TestNoLongerHealthy(t *testing.T) {
	for _, c := range []struct {
		name   string
		steady bool
		breaks bool
		want   int // start of the second step in seconds; -1 if it never starts
	}{{"stays healthy", false, false, 5}, {"breaks", false, true, -1}, {"steady", true, false, 13}} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := lab{
					options: run.Options{HealthyFor: 12 * time.Second, HealthyWithin: 30 * time.Second},
					groups:  []plan.Group{{Name: "members", Members: []string{"m1"}, AtOnce: 1}},
				}
				healthy := []resource.Probe{systemd.UnitActive{Name: "program"}}
				l.step(plan.Step{StepID: id("m1", "etcd"), Disruption: plan.Disruption{Group: "members"},
					Health: plan.Health{Ensures: healthy, Steady: c.steady}},
					disrupts)
				l.step(plan.Step{StepID: id("m2", "images")}, adds)
				l.step(plan.Step{StepID: id("m1", "kubelet"),
					Order: plan.Order{Requires: after(id("m1", "etcd"), id("m2", "images"))}},
					adds)
				l.apply = func(_ context.Context, s plan.StepID) error {
					if s.Host == "m2" {
						time.Sleep(5 * time.Second)
					} else {
						time.Sleep(time.Second)
					}
					return nil
				}
				l.check = func(plan.StepID) (map[string]string, error) {
					if c.breaks && time.Since(l.start) > 3*time.Second {
						return map[string]string{"etcd": "it ended"}, nil
					}
					return nil, nil
				}
				if _, err := l.run(t, t.Context()); err != nil {
					t.Fatal(err)
				}
				if got := l.at("begin m1 kubelet"); got != c.want {
					t.Errorf("the second step started after %d s; want %d: %q", got, c.want, l.log)
				}
			})
		})
	}
}

// TestMostly checks that a condition with the Mostly flag waits for all its steps, and tolerates the failure of a tenth
// of them, rounded up.
func TestMostly(t *testing.T) {
	for _, c := range []struct{ hosts, fail, begins int }{{2, 0, 7}, {2, 1, 7}, {2, 2, -1}, {10, 1, 7}, {10, 2, -1},
		{11, 2, 7}, {11, 3, -1}} {
		synctest.Test(t, func(t *testing.T) {
			var l lab
			var all []plan.StepID
			for i := range c.hosts {
				all = append(all, id(fmt.Sprintf("w%d", i), "images"))
				l.step(plan.Step{StepID: all[i]}, adds)
			}
			l.step(plan.Step{StepID: id("cp1", "kube-proxy"),
				Order: plan.Order{Requires: []plan.Prerequisite{{Of: all, Mostly: true}}}},
				adds)
			l.apply = func(_ context.Context, s plan.StepID) error {
				time.Sleep(7 * time.Second)
				if i := slices.Index(all, s); i >= 0 && i < c.fail {
					return resource.BlockedError{Reason: "its disk is full"}
				}
				return nil
			}
			if _, err := l.run(t, t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := l.at("begin cp1 kube-proxy"); got != c.begins {
				t.Errorf("%d of %d failed: the dependent step started after %d s; want %d", c.fail, c.hosts, got, c.begins)
			}
		})
	}
}

// TestBrokenBefore covers a host that a change has already broken, according to an earlier run or to the plan, while
// other hosts in its group have yet to get that change.
func TestBrokenBefore(t *testing.T) {
	inPlace := plan.StepChange{Unhealthy: repairs.Unhealthy}
	for _, c := range []struct {
		name    string
		first   plan.StepChange // the planned change on host m1
		broken  bool            // m1 failed in an earlier run
		missing bool            // m1 is unreachable
		fails   bool            // m1 does not become healthy
		back    bool            // the run is a rollback
		done    int
		second  int // start of m2's step in seconds; -1 if it never starts
	}{
		{name: "m1 stays unhealthy", first: inPlace, fails: true, done: 0, second: -1},
		{name: "m1 stays unhealthy in a rollback", first: inPlace, fails: true, back: true, done: 1, second: 0},
		{name: "m1 recovers", first: inPlace, done: 2, second: 0},
		{name: "m1 failed earlier and is unreachable", broken: true, missing: true, done: 0, second: -1},
		{name: "m1 failed earlier and gets a repair", first: repairs, broken: true, done: 2, second: 1},
		{name: "m1 failed earlier and is healthy", broken: true, done: 1, second: 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l lab
				l.members(2, plan.Group{AtOnce: 1, StopAfter: 1}, func(i int) plan.StepChange {
					return []plan.StepChange{c.first, disrupts}[i]
				})
				l.options.Rollback = c.back
				if !c.first.HasWork() {
					l.changes = l.changes[1:]
				}
				if c.broken {
					l.options.Broken = map[string][]string{"members": {"m1"}}
				}
				if c.missing {
					l.missing = map[string]string{"m1": "no route to host"}
				}
				l.check = func(s plan.StepID) (map[string]string, error) {
					if c.fails && s.Host == "m1" {
						return map[string]string{"kubelet": "it ended"}, nil
					}
					return nil, nil
				}
				r, err := l.run(t, t.Context())
				if err != nil || r.Done != c.done || l.at("begin m2 restart") != c.second {
					t.Errorf("%+v, %v; m2 begins after %d s, want %d", r, err, l.at("begin m2 restart"), c.second)
				}
			})
		})
	}
}

// TestBrokenElsewhere covers a host in another disruption group that has a step's changes and is unhealthy. That host
// stops the rollout only if it was healthy before a run disrupted it.
func TestBrokenElsewhere(t *testing.T) {
	for _, c := range []struct {
		name      string
		disrupted bool // w1 was healthy before a run disrupted it
		second    int  // start of cp2's step in seconds; -1 if it never starts
	}{
		{"broken for an unrelated reason", false, 1},
		{"broken by the previous run", true, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l lab
				l.groups = []plan.Group{
					{Name: "control planes", Members: []string{"cp1", "cp2"}, AtOnce: 1, StopAfter: 1},
					{Name: "workers", Members: []string{"w1", "w2"}, AtOnce: 1, StopAfter: 2},
				}
				for _, g := range l.groups {
					for _, h := range g.Members {
						change := disrupts
						if h == "w1" {
							change = plan.StepChange{Unhealthy: repairs.Unhealthy}
						}
						l.step(plan.Step{StepID: id(h, "kubelet"), Disruption: plan.Disruption{Group: g.Name},
							Health: plan.Health{
								Ensures: []resource.Probe{systemd.UnitActive{Name: "kubelet"}}}}, change)
					}
				}
				if c.disrupted {
					l.options.Broken = map[string][]string{"workers": {"w1"}}
				}
				l.check = func(s plan.StepID) (map[string]string, error) {
					if s.Host == "w1" {
						return map[string]string{"kubelet": "it ended"}, nil
					}
					return nil, nil
				}
				if r, err := l.run(t, t.Context()); err != nil || l.at("begin cp2 kubelet") != c.second {
					t.Errorf("cp2 begins after %d s, want %d: %+v, %v", l.at("begin cp2 kubelet"), c.second, r, err)
				}
			})
		})
	}
}

// TestFirstOfAllGroups checks that a change for two groups of hosts has a single canary host: if the change breaks that
// host, no other host gets the change.
func TestFirstOfAllGroups(t *testing.T) {
	for _, fails := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var l lab
			for _, group := range []string{"a", "b"} {
				g := plan.Group{Name: group, AtOnce: 1, StopAfter: 1}
				for i := range 2 {
					g.Members = append(g.Members, fmt.Sprintf("%s%d", group, i+1))
					l.step(plan.Step{StepID: id(g.Members[i], "kubelet"),
						Disruption: plan.Disruption{Group: group}}, disrupts)
				}
				l.groups = append(l.groups, g)
			}
			l.apply = func(context.Context, plan.StepID) error {
				time.Sleep(time.Second)
				if fails {
					return resource.BlockedError{Reason: "no"}
				}
				return nil
			}
			r, err := l.run(t, t.Context())
			if err != nil {
				t.Error(err)
			}
			if fails && (len(r.Failed) != 1 || len(r.Skipped) != 3) {
				t.Errorf("%d failed and %d were skipped, want 1 and 3", len(r.Failed), len(r.Skipped))
			}
			if took := time.Since(l.start); !fails && (r.Done != 4 || took != 3*time.Second) {
				t.Errorf("%d steps done after %s, want 4 after 3 s: the canary alone, then one host per group", r.Done,
					took)
			}
		})
	}
}

// TestMemberWithTwoSteps checks that a host with concurrent disruptive steps counts as disrupted until all of those
// steps end.
func TestMemberWithTwoSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		g := plan.Group{Name: "members", Members: []string{"m1", "m2"}, AtOnce: 1}
		l.groups = []plan.Group{g}
		l.step(plan.Step{StepID: id("m1", "long"), Disruption: plan.Disruption{Group: g.Name}}, disrupts)
		l.step(plan.Step{StepID: id("m1", "short"), Disruption: plan.Disruption{Group: g.Name}}, adds)
		l.step(plan.Step{StepID: id("m1", "other"), Disruption: plan.Disruption{Group: g.Name}}, disrupts)
		l.step(plan.Step{StepID: id("m2", "long"), Disruption: plan.Disruption{Group: g.Name}}, disrupts)
		l.apply = func(_ context.Context, s plan.StepID) error {
			time.Sleep(map[string]time.Duration{"long": 5, "short": 1, "other": 7}[s.Name] * time.Second)
			return nil
		}
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 4 {
			t.Errorf("%+v, %v", r, err)
		}
		if got := l.at("begin m2 long"); got != 7 {
			t.Errorf("m2 was disrupted after %d s, want 7 s: %q", got, l.log)
		}
	})
}

// TestLostMemberIsNotCountedOn checks that a disruption group stops counting a host as available if the host becomes
// unreachable during a step that belongs to no group.
func TestLostMemberIsNotCountedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.members(3, plan.Group{AtOnce: 1, MinHealthy: 2}, func(int) plan.StepChange { return disrupts })
		l.step(plan.Step{StepID: id("m3", "before")}, adds)
		for i := range l.steps[:3] {
			l.steps[i].Requires = after(id(l.steps[i].Host, "before"))
			l.changes[i].Step = l.steps[i]
		}
		l.step(plan.Step{StepID: id("m1", "before")}, adds)
		l.step(plan.Step{StepID: id("m2", "before")}, adds)
		l.apply = func(_ context.Context, s plan.StepID) error {
			if s.Host == "m3" {
				return &agent.LostError{Host: "m3", Err: errors.New("cut")}
			}
			time.Sleep(2 * time.Second)
			return nil
		}
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 2 || len(r.Failed) != 1 || len(r.Skipped) != 3 || l.at("begin m1 restart") >= 0 {
			t.Errorf("%+v, %v: %q", r, err, l.log)
		}
	})
}

// TestInterrupt checks that an interrupt lets running steps finish and starts no new ones.
func TestInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interrupt := make(chan struct{})
		l := lab{options: run.Options{Interrupt: interrupt}}
		l.step(plan.Step{StepID: id("m1", "a")}, adds)
		l.step(plan.Step{StepID: id("m1", "b"), Order: plan.Order{Requires: after(id("m1", "a"))}}, adds)
		l.step(plan.Step{StepID: id("m2", "busy")}, adds)
		l.step(plan.Step{StepID: id("m3", "unwell"),
			Health: plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: "unwell"}}}},
			adds)
		l.apply = func(_ context.Context, s plan.StepID) error {
			switch s.Name {
			case "busy":
				return resource.TransientError{Err: errors.New("busy")}
			case "a":
				time.Sleep(10 * time.Second)
			}
			return nil
		}
		l.check = func(plan.StepID) (map[string]string, error) { return map[string]string{"x": "not yet"}, nil }
		time.AfterFunc(5500*time.Millisecond, func() { close(interrupt) })
		r, err := l.run(t, t.Context())
		if err != nil || !r.Interrupted || len(r.Failed)+len(r.Skipped) > 0 {
			t.Errorf("%+v, %v", r, err)
		}
		if l.at("end m1 a") != 10 || l.at("begin m1 b") >= 0 || int(time.Since(l.start).Seconds()) != 10 {
			t.Errorf("after %v: %q", time.Since(l.start), l.log)
		}
		if l.at("run-interrupted : finishing the running steps; interrupt again to abort them") != 5 {
			t.Errorf("no RunInterrupted event after 5 s: %q", l.log)
		}
	})
}

// TestInterruptReachesWhoConnects checks that an interrupt cancels connection attempts, and notifies all hosts
// immediately even if some are slow to respond.
func TestInterruptReachesWhoConnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		interrupt := make(chan struct{})
		l := lab{options: run.Options{Interrupt: interrupt}, waits: "m9"}
		var mu sync.Mutex
		told := map[string]int{}
		l.finishing = func(host string) {
			mu.Lock()
			told[host] = int(time.Since(l.start).Seconds())
			mu.Unlock()
			if host != "m1" {
				time.Sleep(20 * time.Second)
			}
		}
		for _, h := range []string{"m1", "m2", "m3"} {
			l.step(plan.Step{StepID: id(h, "a")}, adds)
		}
		l.step(plan.Step{StepID: id("m4", "quick")}, adds)
		l.step(plan.Step{StepID: id("m9", "a")}, adds)
		l.apply = func(_ context.Context, s plan.StepID) error {
			if s.Name == "a" {
				time.Sleep(10 * time.Second)
			}
			return nil
		}
		time.AfterFunc(5*time.Second, func() { close(interrupt) })
		r, err := l.run(t, t.Context())
		if err != nil || !r.Interrupted || len(r.Failed)+len(r.Skipped) > 0 {
			t.Errorf("%+v, %v", r, err)
		}
		// Host m4 is not told to finish, because its step has already ended.
		if !maps.Equal(told, map[string]int{"m1": 5, "m2": 5, "m3": 5}) || int(time.Since(l.start).Seconds()) != 25 {
			t.Errorf("after %v, Finish was called at %v", time.Since(l.start), told)
		}
	})
}

// TestCure checks that a remediation is applied once, and only if waiting does not help.
func TestCure(t *testing.T) {
	for _, c := range []struct {
		name      string
		healthyAt time.Duration // time until the probe passes by itself
		cured     bool          // whether the remediation makes the probe pass
		begins    int
		ends      int // expected end of the run, in seconds after the start
		failed    string
	}{
		{"recovers by itself", 70 * time.Second, false, 1, 70, ""},
		{"the remediation helps", time.Hour, true, 2, 76, ""},
		{"the remediation does not help", time.Hour, false, 2, 180,
			"m1 a: the configuration is applied, but still unhealthy after 3m0s: static-pod etcd: it is down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begins, start := 0, time.Now()
				l := lab{apply: func(context.Context, plan.StepID) error { begins++; return nil }}
				l.step(plan.Step{StepID: id("m1", "a"),
					Health: plan.Health{Ensures: []resource.Probe{staticpod.Runs{Name: "etcd"}}}}, adds)
				l.check = func(plan.StepID) (map[string]string, error) {
					if time.Since(start) >= c.healthyAt || c.cured && begins == 2 {
						return nil, nil
					}
					return map[string]string{"static-pod etcd": "it is down"}, nil
				}
				r, err := l.run(t, t.Context())
				if err != nil {
					t.Error(err)
				}
				var want []string
				if c.failed != "" {
					want = []string{c.failed}
				}
				checkLines(t, "failed", failures(r.Failed), want...)
				if took := int(time.Since(start).Seconds()); begins != c.begins || took < c.ends-2 || took > c.ends+2 {
					t.Errorf("applied %d times, ended after %d s", begins, took)
				}
			})
		})
	}
}

// TestCutOff checks that running steps are abandoned when the context is done.
func TestCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		var l lab
		l.step(plan.Step{StepID: id("m1", "a")}, adds)
		l.apply = func(ctx context.Context, _ plan.StepID) error {
			<-ctx.Done()
			return ctx.Err()
		}
		r, err := l.run(t, ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !r.Interrupted || len(r.Failed) > 0 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestParallelIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lab{options: run.Options{Parallel: 3}}
		for i := range 9 {
			l.step(plan.Step{StepID: id(fmt.Sprintf("m%d", i), "a")}, adds)
		}
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 9 || l.most != 3 ||
			int(time.Since(l.start).Seconds()) != 3 {
			t.Errorf("%+v, %v: %d at once", r, err, l.most)
		}
	})
}

func TestRemovals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.step(plan.Step{StepID: id("m1", plan.CleanUp)}, plan.StepChange{Changes: []plan.ResourceChange{
			{Resource: resource.ID{Kind: "file", Name: "/b"}, Action: plan.Remove},
			{Resource: resource.ID{Kind: "file", Name: "/a"}, Action: plan.Remove}}})
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 1 || fmt.Sprint(l.removed) != "[file /b file /a]" {
			t.Errorf("%+v, %v: %v", r, err, l.removed)
		}
	})
}
