package run_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// rollingLab has the rolling step "prepare" on three control planes and four workers, which it also returns.
func rollingLab() (l *lab, hosts []string) {
	l = &lab{groups: []plan.Group{
		{Name: "c", Members: []string{"c1", "c2", "c3"}, AtOnce: 1, MinHealthy: 2, StopAfter: 1},
		{Name: "w", Members: []string{"w1", "w2", "w3", "w4"}, AtOnce: 2, Canary: true, StopAfter: 1},
	}}
	for _, g := range l.groups {
		for _, h := range g.Members {
			l.step(plan.Step{StepID: id(h, "prepare"), Disruption: plan.Disruption{Rollout: g.Name}}, adds)
			hosts = append(hosts, h)
		}
	}
	return l, hosts
}

func TestRollingStepsTakeTurns(t *testing.T) {
	const never = -1
	for name, c := range map[string]struct {
		unhealthy      []string
		missing, fails string
		starts         []int
	}{
		"healthy hosts":            {starts: []int{0, 1, 2, 1, 2, 2, 3}},
		"the canary fails":         {fails: "c1", starts: []int{0, never, never, never, never, never, never}},
		"an unreachable host":      {missing: "c1", starts: []int{never, 0, 1, 1, 2, 2, 3}},
		"no healthy control plane": {unhealthy: []string{"c1", "c2", "c3"}, starts: []int{0, 1, 2, 3, 4, 4, 5}},
		"an unhealthy host fails":  {unhealthy: []string{"w4"}, fails: "w4", starts: []int{1, 2, 3, 2, 3, 3, 0}},
		"an unhealthy host is no canary": {unhealthy: []string{"w4"}, fails: "c1",
			starts: []int{1, never, never, never, never, never, 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			l, hosts := rollingLab()
			if c.missing != "" {
				l.missing = map[string]string{c.missing: "no route to host"}
			}
			for _, h := range c.unhealthy {
				l.step(plan.Step{StepID: id(h, "service"), Disruption: plan.Disruption{Group: h[:1]}}, repairs)
			}

			l.apply = func(_ context.Context, step plan.StepID) error {
				if time.Sleep(time.Second); step == id(c.fails, "prepare") {
					return errors.New("disk full")
				}
				return nil
			}

			_, err := l.run(t, t.Context())
			var got []int
			for _, h := range hosts {
				got = append(got, l.at("begin "+h+" prepare"))
			}
			if err != nil || !slices.Equal(got, c.starts) {
				t.Errorf("%s: the hosts start at %v, want %v; error %v", name, got, c.starts, err)
			}
		})
	}
}

func TestSlotOfARollingStepDoesNotWaiveTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := rollingLab()
		l.missing = map[string]string{"c3": "no route to host"}
		l.step(plan.Step{StepID: id("c1", "restart"), Disruption: plan.Disruption{Group: "c"}}, disrupts)
		r, _ := l.run(t, t.Context())
		checkLines(t, "skipped", failures(r.Skipped),
			"c1 restart: 2 of the other c must be healthy to disrupt this host, and 1 is")
	})
}

func TestOnlyRepairsThatKillPodsTakeTurns(t *testing.T) {
	for kills, want := range map[bool]int{true: 1, false: 3} {
		synctest.Test(t, func(t *testing.T) {
			l := lab{groups: []plan.Group{{Name: "w", Members: []string{"w1", "w2", "w3"}, AtOnce: 1, StopAfter: 1}}}
			for _, h := range l.groups[0].Members {
				l.step(plan.Step{StepID: id(h, "runtime"),
					Disruption: plan.Disruption{Group: "w", Rollout: "w", KillsPods: kills}}, repairs)
			}
			if r, _ := l.run(t, t.Context()); r.Done != 3 || l.most != want {
				t.Errorf("KillsPods = %t: %d done, %d at once; want 3 and %d", kills, r.Done, l.most, want)
			}
		})
	}
}
