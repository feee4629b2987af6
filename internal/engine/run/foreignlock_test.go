package run_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

func TestForeignLockDelaysOnlyTheStopOfAHealthyReplica(t *testing.T) {
	const always = 24 * time.Hour
	member := systemd.UnitActive{Name: "etcd"}
	lock := systemd.UnitActive{Name: "lock"}
	for _, c := range []struct {
		name                      string
		heldFor                   time.Duration
		down, unreadable, refused bool
		wantWait                  time.Duration
	}{
		{name: "free"},
		{name: "released", heldFor: 5 * time.Minute, wantWait: 5 * time.Minute},
		{name: "stale", heldFor: always, refused: true, wantWait: 15 * time.Minute},
		{name: "repair", heldFor: always, down: true},
		{name: "unreadable", heldFor: always, unreadable: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var l lab
				change := plan.StepChange{Changes: disrupts.Changes}
				if c.down {
					change.Unhealthy = []plan.Remark{{Resource: member.ID()}}
				}
				outage := plan.Outage{Service: "etcd", Instance: plan.Instance{Name: "m1", Host: "m1", Probe: member},
					ForeignLock: plan.ForeignLock{Host: "m1", Probe: lock}}
				l.step(plan.Step{StepID: id("m1", "etcd"), Disruption: plan.Disruption{Outages: []plan.Outage{outage}}},
					change)

				start := time.Now()
				l.check = func(s plan.StepID) (map[string]string, error) {
					switch {
					case s.Name == lock.Name && c.unreadable:
						return nil, errors.New("connection reset")
					case s.Name == lock.Name && time.Since(start) < c.heldFor:
						return map[string]string{lock.ID().String(): "m2 holds the lock"}, nil
					case s.Name == member.Name && c.down:
						return map[string]string{member.ID().String(): "connection refused"}, nil
					}
					return nil, nil
				}

				r, err := l.run(t, t.Context())
				refused := len(r.Failed) == 1 && errors.Is(r.Failed[0].Err, run.ErrUnsafe)
				if err != nil || refused != c.refused || (r.Done == 1) == c.refused {
					t.Errorf("the run ended with %+v, %v; want refused = %t", r, err, c.refused)
				}
				if waited := time.Since(start).Truncate(time.Minute); waited != c.wantWait {
					t.Errorf("the run took %s; want %s", waited, c.wantWait)
				}
			})
		})
	}
}
