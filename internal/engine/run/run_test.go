package run_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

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
			t.Errorf("Run() = %+v, %v; want 5 steps done, and none failed, skipped or interrupted", r, err)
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
			t.Errorf("Run() = %+v, %v; want 3 steps done, 1 failed, and none skipped or interrupted", r, err)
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
			t.Errorf("Run() = %+v, %v; want 2 steps done", r, err)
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
		l.skipped = facts.Skipped{{Host: "w1", Reason: facts.SkipExcluded}}
		l.blocked = []plan.Finding{{Host: "m2", Message: "its clock is off", Severity: plan.Error},
			{Host: "m3", Message: "it is old"}}
		l.steps = append(l.steps, plan.Step{StepID: id("m1", "a")}, plan.Step{StepID: id("w1", "a")})
		l.step(plan.Step{StepID: id("m2", "a")}, adds)
		l.step(plan.Step{StepID: id("m3", "a")}, adds)
		l.step(plan.Step{StepID: id("m3", "b"), Order: plan.Order{Requires: after(id("m1", "a"))}}, adds)
		l.step(plan.Step{StepID: id("m3", "c"), Order: plan.Order{Requires: after(id("m2", "a"))}}, adds)
		l.step(plan.Step{StepID: id("m3", "d"), Order: plan.Order{Requires: after(id("w1", "a"))}}, adds)
		l.step(plan.Step{StepID: id("m3", "unknown")}, plan.StepChange{Changes: adds.Changes,
			Unknown: []plan.Remark{{Resource: file, Text: "input/output error"}}})
		l.step(plan.Step{StepID: id("m3", "blocked")}, plan.StepChange{Changes: adds.Changes,
			Blocked: []plan.Remark{{Resource: file, Text: "it is a directory"}}})

		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 1 {
			t.Errorf("Run() = %+v, %v; want 1 step done", r, err)
		}
		checkLines(t, "failed", failures(r.Failed), // hosts that the plan reported are not listed again
			"m3 blocked: file /a: it is a directory",
			"m3 unknown: file /a: current state is unknown: input/output error")

		// A step with a resource that could not be observed emits a skipped event, not a failed event.
		checkLines(t, "StepFailed events", l.failed, "m3 blocked")
		checkLines(t, "skipped", failures(r.Skipped),
			"m3 b: m1 is unreachable", "m3 c: m2 is blocked: its clock is off", "m3 d: this run skips w1")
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
			t.Errorf("Run() = %+v, %v; want 1 step done, and no interrupt", r, err)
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
				lost++
				if lost > 20 {
					return nil
				}
				return &agent.LostError{Host: "m1", Err: errors.New("connection reset")}
			}

			r, err := l.run(t, t.Context())
			if err != nil ||
				(further && (r.Done != 1 || time.Since(l.start) > time.Minute)) ||
				(!further && (len(r.Failed) != 1 || lost != 5)) {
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
			t.Errorf("Run() = %+v, %v; want 1 step done", r, err)
		}
		const why = "m1 failed, so no more hosts are disrupted"
		checkLines(t, "skipped", failures(r.Skipped), "m2 next: "+why, "m2 restart: "+why)
	})
}

func TestNothingIsDoneWhereTheClusterIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.blocked = []plan.Finding{{Message: "two clusters", Severity: plan.Error}}
		l.step(plan.Step{StepID: id("m1", "a")}, adds)
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 0 || len(l.log) > 0 {
			t.Errorf("Run() = %+v, %v, with the log %q; want no step done, and an empty log", r, err, l.log)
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
			t.Errorf("Run() = %+v, %v; want an interrupted run without failed or skipped steps", r, err)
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
			t.Errorf("Run() = %+v, %v; want an interrupted run without failed or skipped steps", r, err)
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
			"m1 a: the configuration is applied, but still unhealthy after 3m0s: etcd: it is down"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begins := 0
				start := time.Now()
				l := lab{apply: func(context.Context, plan.StepID) error { begins++; return nil }}
				l.step(plan.Step{StepID: id("m1", "a"),
					Health: plan.Health{Ensures: []resource.Probe{staticpod.Runs{Name: "etcd"}}}}, adds)
				l.check = func(plan.StepID) (map[string]string, error) {
					if time.Since(start) >= c.healthyAt || (c.cured && begins == 2) {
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
			t.Errorf("Run() = %+v, %v; want an interrupted run without failed steps, and DeadlineExceeded", r, err)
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
			t.Errorf("Run() = %+v, %v, and removed %v; want 1 step done that removes /b, then /a", r, err, l.removed)
		}
	})
}
