package run_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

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
					t.Errorf("Run() = %+v, %v; want %d done, %d failed and %d skipped",
						r, err, c.done, c.failed, c.skipped)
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
			t.Errorf("Run() = %+v, %v; want 4 steps done", r, err)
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
				t.Errorf("%d of %d failed: the dependent step started after %d s; want %d",
					c.fail, c.hosts, got, c.begins)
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
			t.Errorf("Run() = %+v, %v; want 4 steps done", r, err)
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
			t.Errorf("Run() = %+v, %v, with the log %q; want 2 done, 1 failed, 3 skipped, and no restart of m1",
				r, err, l.log)
		}
	})
}
