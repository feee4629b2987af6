package run_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// replicas adds an etcd step on each of n hosts. The steps have no disruption group, so only the health check of the
// other members orders them.
func (l *lab) replicas(n int, change plan.StepChange) {
	probe := systemd.UnitActive{Name: "etcd"}
	for i := range n {
		o := plan.Outage{Service: "etcd", Needed: n/2 + 1}
		for j := range n {
			instance := plan.Instance{Name: fmt.Sprint("m", j+1), Host: fmt.Sprint("m", j+1), Probe: probe}
			if i == j {
				o.Instance = instance
			} else {
				o.Others = append(o.Others, instance)
			}
		}
		l.step(plan.Step{StepID: id(o.Instance.Host, "etcd"), Disruption: plan.Disruption{Outages: []plan.Outage{o}},
			Health: plan.Health{Ensures: []resource.Probe{probe}}}, change)
	}
}

func TestOutages(t *testing.T) {
	const always = time.Hour
	reportedDown := plan.StepChange{Changes: disrupts.Changes,
		Unhealthy: []plan.Remark{{Resource: systemd.UnitActive{Name: "etcd"}.ID()}}}
	for _, c := range []struct {
		name   string
		n      int
		change plan.StepChange
		// down holds how long each host fails its probe, unless its step has already run. If broken is true, every host
		// fails its probe after its step.
		down   map[string]time.Duration
		broken bool
		// most is the expected maximum number of concurrent steps, and refused is the expected number of steps that
		// fail with ErrUnsafe.
		most, done, refused int
	}{
		{name: "healthy members take turns", n: 3, change: disrupts, most: 1, done: 3},
		{name: "members that recovered since the plan take turns", n: 3, change: reportedDown, most: 1, done: 3},
		{name: "an election is not an outage", n: 3, change: disrupts, most: 1, done: 3,
			down: map[string]time.Duration{"m1": 5 * time.Second, "m2": 5 * time.Second, "m3": 5 * time.Second}},
		{name: "members that are down restart together", n: 3, change: reportedDown, most: 3, done: 3,
			down: map[string]time.Duration{"m1": always, "m2": always, "m3": always}},
		{name: "members that went down after the plan restart together", n: 3, change: disrupts, most: 3, done: 3,
			down: map[string]time.Duration{"m1": always, "m2": always, "m3": always}},
		{name: "a member that crashed after the plan goes first", n: 3, change: disrupts, most: 1, done: 3,
			down: map[string]time.Duration{"m3": always}},
		{name: "a change that breaks one of five members stops", n: 5, change: disrupts, broken: true, most: 1, refused: 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l lab
				l.replicas(c.n, c.change)
				l.check = func(s plan.StepID) (map[string]string, error) {
					l.mu.Lock()
					defer l.mu.Unlock()
					ran := l.at("end "+s.String()) >= 0
					if (ran && c.broken) || (!ran && time.Since(l.start) < c.down[s.Host]) {
						return map[string]string{"unit-active etcd": "connection refused"}, nil
					}
					return nil, nil
				}

				r, err := l.run(t, t.Context())
				refused := 0
				for _, f := range r.Failed {
					if errors.Is(f.Err, run.ErrUnsafe) {
						refused++
					}
				}
				if err != nil || l.most != c.most || r.Done != c.done || refused != c.refused {
					t.Errorf("%d at once, %d refused: %+v, %v: %q", l.most, refused, r, err, l.log)
				}
			})
		})
	}
}

// An etcd member that crashed after planning, and has no step to repair it, counts as down when the quorum is checked.
func TestOutageIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l lab
		l.replicas(3, disrupts)
		l.changes = l.changes[:1]
		l.changes[0].Group, l.steps[0].Group = "members", "members"
		l.groups = []plan.Group{{Name: "members", Members: []string{"m1", "m2", "m3"}, AtOnce: 1, MinHealthy: 2}}
		l.check = func(s plan.StepID) (map[string]string, error) {
			if s.Host == "m3" {
				return map[string]string{"unit-active etcd": "connection refused"}, nil
			}
			return nil, nil
		}

		r, err := l.run(t, t.Context())
		if err != nil || l.at("begin m1 etcd") >= 0 || len(r.Broken) > 0 {
			t.Errorf("Run() = %+v, %v, with the log %q; want no start of etcd on m1, and no broken host", r, err, l.log)
		}
		checkLines(t, "failed", failures(r.Failed), "m1 etcd: nothing was changed: stopping it on m1 requires etcd to be healthy on 2 "+
			"other hosts, but it is healthy on 1 (m3: connection refused). Repair the unhealthy hosts (\"kubewright doctor\" shows "+
			"why they fail), then apply again")
	})
}

// An etcd member that cannot be probed must not be treated as down: it may be healthy and needed for the quorum.
func TestUnknownHealthIsNotDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lab{check: func(s plan.StepID) (map[string]string, error) {
			return nil, &agent.LostError{Host: s.Host, Err: errors.New("connection reset")}
		}}
		l.replicas(3, disrupts)
		if r, err := l.run(t, t.Context()); err != nil || len(r.Failed) != 3 || l.most > 0 {
			t.Errorf("Run() = %+v, %v, with the log %q; want 3 failed steps, none of them applied", r, err, l.log)
		}
	})
}
