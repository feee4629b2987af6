package run_test

import (
	"cmp"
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

func TestRetries(t *testing.T) {
	lost := &agent.LostError{Host: "m1", Err: errors.New("cut")}
	busy := resource.TransientError{Err: errors.New("dpkg is busy")}
	for _, c := range []struct {
		name    string
		err     error
		times   int // number of failures before the step succeeds
		connect bool
		want    string
		seconds int
	}{
		{name: "lost", err: lost, times: 2, seconds: 3},
		{name: "the agent cancels the call", err: context.Canceled, times: 2, seconds: 3},
		{name: "lost while connecting", err: lost, times: 2, connect: true, seconds: 3},
		{name: "busy", err: fmt.Errorf("packages: %w", busy), times: 4, seconds: 15},
		{name: "lost permanently", err: lost, times: 99, want: "m1 a: m1: lost the connection to the agent: cut (after 5 attempts)",
			seconds: 15},
		{name: "busy for minutes", err: busy, times: 40, seconds: 15 + 36*15},
		{name: "busy permanently", err: busy, times: 99, want: "m1 a: dpkg is busy (retried for 10m0s)", seconds: 600},
		{name: "blocked", err: resource.BlockedError{Reason: "no"}, times: 1, want: "m1 a: no"},
		{name: "wrong", err: errors.New("it failed"), times: 1, want: "m1 a: it failed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := 0
				fails := func() error {
					n++
					if n > c.times {
						return nil
					}
					return c.err
				}

				l := lab{apply: func(context.Context, plan.StepID) error { return fails() }}
				if c.connect {
					l.apply, l.connect = func(context.Context, plan.StepID) error { return nil },
						func(string) error { return fails() }
				}
				l.step(plan.Step{StepID: id("m1", "a")}, adds)

				r, err := l.run(t, t.Context())
				if seconds := int(time.Since(l.start).Seconds()); err != nil || seconds != c.seconds {
					t.Errorf("after %d s: %v", seconds, err)
				}
				if c.want == "" {
					checkLines(t, "failed", failures(r.Failed))
				} else {
					checkLines(t, "failed", failures(r.Failed), c.want)
				}
			})
		})
	}
}

// TestEnsures checks that a step waits for its probes and reports why they fail.
func TestRequestsDoNotWaitForAFailedControlPlane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		plane := id("m1", "control plane")
		node := plan.NodeStep("m1", "node", "m1")
		unchanged := plan.Step{StepID: id("m1", "roles"), Order: plan.Order{Requires: after(plane)}}
		l.steps, node.Requires = []plan.Step{unchanged}, after(unchanged.StepID)
		l.step(plan.Step{StepID: plane}, adds)
		l.step(node, adds)

		l.apply = func(_ context.Context, s plan.StepID) error {
			if s == plane {
				return errors.New("unknown flag")
			}
			return resource.TransientError{Err: errors.New("no API server is ready")}
		}
		if r, _ := l.run(t, t.Context()); len(r.Failed) != 2 || time.Since(l.start) > time.Minute {
			t.Errorf("got %v after %s", r.Failed, time.Since(l.start))
		}
	})
}

func TestWaitsEndWhenProgressDoes(t *testing.T) {
	for want, progress := range map[int]func(minute int) int{
		3:  func(minute int) int { return 100 - minute },
		4:  func(minute int) int { return 100 + minute%2 },
		23: func(minute int) int { return min(minute, 20) },
		13: func(minute int) int { return cmp.Or(min(minute, 10), 100) }, // the first status is of the old revision
	} {
		synctest.Test(t, func(t *testing.T) {
			var l lab
			l.step(plan.Step{StepID: id("m1", "a"),
				Health: plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: "a"}}}}, adds)
			l.check = func(plan.StepID) (map[string]string, error) {
				l.progress = progress(int(time.Since(l.start).Minutes()))
				return map[string]string{"unit-active a": "starting"}, nil
			}
			if r, _ := l.run(t, t.Context()); len(r.Failed) != 1 || int(time.Since(l.start).Minutes()) != want {
				t.Errorf("got %v after %s, want a failure after %d minutes", r.Failed, time.Since(l.start), want)
			}
		})
	}
}

func TestEnsures(t *testing.T) {
	for _, c := range []struct {
		name    string
		healthy time.Duration // time until the probe passes
		err     error
		want    string
		seconds int
	}{
		{name: "eventually", healthy: 20 * time.Second, seconds: 20},
		{name: "never", healthy: time.Hour, seconds: 180,
			want: "m1 a: the configuration is applied, but still unhealthy after 3m0s: a: cannot bind"},
		{name: "hopeless", err: errors.New("there is no such unit"), want: "m1 a: there is no such unit"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l lab
				// The step has no changes, so it only waits.
				l.step(plan.Step{StepID: id("m1", "a"),
					Health: plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: "a"}}}},
					plan.StepChange{Unhealthy: []plan.Remark{{Text: "it is unhealthy"}}})
				l.step(plan.Step{StepID: id("m1", "next"), Order: plan.Order{Requires: after(id("m1", "a"))}}, adds)
				l.check = func(plan.StepID) (map[string]string, error) {
					if c.err == nil && time.Since(l.start) < c.healthy {
						return map[string]string{"unit-active a": "cannot bind"}, nil
					}
					return nil, c.err
				}

				r, err := l.run(t, t.Context())
				if err != nil || l.at("begin m1 a") >= 0 {
					t.Errorf("Run() = %+v, %v, with the log %q; want no error, and nothing applied for \"m1 a\"",
						r, err, l.log)
				}
				if c.want == "" {
					checkLines(t, "failed", failures(r.Failed))
					if got := l.at("begin m1 next"); got < c.seconds || got > c.seconds+1 {
						t.Errorf("the dependent step started after %d s, want %d s", got, c.seconds)
					}
				} else {
					checkLines(t, "failed", failures(r.Failed), c.want)
					if len(r.Skipped) != 1 || int(time.Since(l.start).Seconds()) != c.seconds {
						t.Errorf("after %v: %+v", time.Since(l.start), r)
					}
				}

				if c.err == nil && l.at("step-waiting m1: a: cannot bind") != 0 {
					t.Errorf("no event reports the failing probe: %q", l.log)
				}
			})
		})
	}
}

// TestHealthyForAWhile checks that hosts must stay healthy after a disruption. A process that crashes soon after it
// starts and is restarted 10 s later must not count as healthy while it happens to run.
func TestHealthyForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.step(plan.Step{StepID: id("m1", "a"),
			Health: plan.Health{HealthyFor: time.Minute,
				Ensures: []resource.Probe{systemd.UnitActive{Name: "a"}}}}, adds)
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 1 || time.Since(l.start) < time.Minute {
			t.Errorf("after %s: %+v, %v", time.Since(l.start), r, err)
		}
	})

	synctest.Test(t, func(t *testing.T) {
		l := lab{options: run.Options{HealthyFor: 12 * time.Second}}
		l.members(3, plan.Group{AtOnce: 1}, func(i int) plan.StepChange {
			return []plan.StepChange{disrupts, disrupts, repairs}[i]
		})
		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 3 {
			t.Errorf("Run() = %+v, %v; want 3 steps done", r, err)
		}

		if first, second, repaired := l.at("begin m1 restart"), l.at("begin m2 restart"),
			l.at("begin m3 restart"); first != 0 || second != 13 || repaired != 0 {
			t.Errorf("the steps started after %d, %d and %d s; want 0, 13 and 0: %q", first, second, repaired, l.log)
		}
		if took := time.Since(l.start); took != 26*time.Second {
			t.Errorf("the run took %s, want 2 × (1 s + 12 s)", took)
		}
	})

	synctest.Test(t, func(t *testing.T) {
		l := lab{options: run.Options{HealthyFor: 12 * time.Second}}
		l.members(3, plan.Group{AtOnce: 1, StopAfter: 1}, func(int) plan.StepChange { return disrupts })
		l.check = func(plan.StepID) (map[string]string, error) {
			if time.Since(l.start)%(12*time.Second) < 3*time.Second {
				return nil, nil
			}
			return map[string]string{"scheduler": "unknown flag: --no-such-flag"}, nil
		}

		r, err := l.run(t, t.Context())
		if err != nil || r.Done != 0 {
			t.Errorf("Run() = %+v, %v; want no step done", r, err)
		}
		checkLines(t, "failed", failures(r.Failed),
			"m1 restart: the configuration is applied, but still unhealthy after 3m0s: scheduler: unknown flag: --no-such-flag")
		checkLines(t, "skipped", failures(r.Skipped), "m2 restart: m1 failed, so no more hosts are disrupted",
			"m3 restart: m1 failed, so no more hosts are disrupted")
		if !slices.Equal(r.Broken["members"], []string{"m1"}) {
			t.Errorf("Broken = %v, want m1", r.Broken)
		}
	})
}

func TestRestartIsNoticedSoonWithFewProbes(t *testing.T) {
	for _, c := range []struct {
		back, delay time.Duration
		probes      int
	}{{2700 * time.Millisecond, 300 * time.Millisecond, 12}, {21 * time.Second, 1050 * time.Millisecond, 40}} {
		synctest.Test(t, func(t *testing.T) {
			var l lab
			l.members(1, plan.Group{AtOnce: 1}, func(int) plan.StepChange { return disrupts })
			probes := 0
			l.check = func(plan.StepID) (map[string]string, error) {
				probes++
				if time.Since(l.start) < c.back {
					return map[string]string{"a": "it is starting"}, nil
				}
				return nil, nil
			}

			r, err := l.run(t, t.Context())
			if took := time.Since(l.start); err != nil || r.Done != 1 || took > c.back+c.delay || probes > c.probes {
				t.Errorf("a service that is back after %s took %s and %d probes: %+v, %v", c.back, took, probes, r, err)
			}
		})
	}
}

// TestHangingCheck checks the error for a health check that never returns a result.
func TestHangingCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.step(plan.Step{StepID: id("m1", "a"),
			Health: plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: "a"}}}}, adds)
		l.check = func(plan.StepID) (map[string]string, error) {
			time.Sleep(3*time.Minute + time.Second)
			return nil, context.DeadlineExceeded
		}

		r, err := l.run(t, t.Context())
		if err != nil {
			t.Error(err)
		}
		checkLines(t, "failed", failures(r.Failed),
			"m1 a: the configuration is applied, but the health check did not finish within 3m0s")
	})
}
