package run_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// TestEscalations runs a plan in which a service hangs on three hosts. A restart takes 70 seconds, so the last host
// waits for its turn beyond the usual timeout. As with etcd, no host is healthy until two have been restarted.
func TestEscalations(t *testing.T) {
	hosts := []string{"m1", "m2", "m3"}
	for name, c := range map[string]struct {
		announced        bool
		recovers         time.Duration
		restarts, failed int
	}{
		"one host at a time":         {true, time.Hour, 3, 0},
		"not announced":              {false, time.Hour, 0, 3},
		"recovers by itself":         {true, 20 * time.Second, 0, 0},
		"recovers before their turn": {true, 40 * time.Second, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := systemd.Restart("a.service")
				probe := systemd.HTTPAnswers{Name: "a", Recovery: systemd.Recovery{Restart: x}}
				change := plan.StepChange{Unhealthy: []plan.Remark{{Resource: probe.ID(), Text: "hangs"}}}
				if c.announced {
					change.Escalations = []plan.Escalation{{Fix: x.Fix.ID(), Disturbs: true}}
				}

				var mu sync.Mutex
				restarted := map[string]int{}
				start := time.Now()
				l := lab{groups: []plan.Group{{Name: "g", Members: hosts, AtOnce: 1}}}
				for _, h := range hosts {
					l.step(plan.Step{StepID: id(h, "a"), Disruption: plan.Disruption{Group: "g"},
						Health: plan.Health{Ensures: []resource.Probe{probe}}}, change)
				}

				l.apply = func(_ context.Context, s plan.StepID) error {
					time.Sleep(70 * time.Second)
					mu.Lock()
					defer mu.Unlock()
					restarted[s.Host]++
					return nil
				}

				l.check = func(s plan.StepID) (map[string]string, error) {
					mu.Lock()
					defer mu.Unlock()
					if time.Since(start) > c.recovers || (restarted[s.Host] > 0 && len(restarted) > 1) {
						return nil, nil
					}
					return map[string]string{probe.ID().String(): "hangs"}, nil
				}

				r, err := l.run(t, t.Context())
				if restarts := restarted["m1"] + restarted["m2"] + restarted["m3"]; err != nil || l.most > 1 ||
					restarts != c.restarts || len(r.Failed) != c.failed {
					t.Errorf("%d restarts, %d at once; failed: %v, %v\n%s", restarts, l.most, failures(r.Failed), err,
						strings.Join(l.log, "\n"))
				}
			})
		})
	}
}

// An escalation that would also stop a working replica needs enough other replicas.
func TestEscalationObeysOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := systemd.Restart("a.service")
		probe := systemd.HTTPAnswers{Name: "a", Recovery: systemd.Recovery{Restart: x}}
		member := func(host string) plan.Instance {
			return plan.Instance{Name: host, Host: host, Probe: systemd.HTTPAnswers{Name: "etcd"}}
		}
		var l lab
		l.step(plan.Step{StepID: id("m1", "a"), Health: plan.Health{Ensures: []resource.Probe{probe}},
			Disruption: plan.Disruption{Outages: []plan.Outage{{
				Service: "etcd", Instance: member("m1"), Others: []plan.Instance{member("m2")}, Needed: 1}}}},
			plan.StepChange{Unhealthy: []plan.Remark{{Resource: probe.ID(), Text: "hangs"}},
				Escalations: []plan.Escalation{{Fix: x.Fix.ID(), Disturbs: true}}})

		l.check = func(s plan.StepID) (map[string]string, error) {
			if s == id("m1", "etcd") {
				return nil, nil
			}
			return map[string]string{"http-answers " + s.Name: "down"}, nil
		}

		r, err := l.run(t, t.Context())
		if err != nil || l.most != 0 || len(r.Failed) != 1 ||
			!strings.Contains(r.Failed[0].Err.Error(), "requires etcd") {
			t.Errorf("%d restarts; failed: %v, %v", l.most, failures(r.Failed), err)
		}
	})
}

func TestRepeatedEscalationIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := systemd.Restart("a.service")
		probe := systemd.HTTPAnswers{Name: "a", Recovery: systemd.Recovery{Restart: x}}
		l := lab{inVain: true}
		l.step(plan.Step{StepID: id("m1", "a"), Health: plan.Health{Ensures: []resource.Probe{probe}}},
			plan.StepChange{Unhealthy: []plan.Remark{{Resource: probe.ID(), Text: "hangs"}},
				Escalations: []plan.Escalation{{Fix: x.Fix.ID(), Disturbs: true}}})

		l.check = func(plan.StepID) (map[string]string, error) {
			return map[string]string{probe.ID().String(): "hangs"}, nil
		}
		_, err := l.run(t, t.Context())
		log := strings.Join(l.log, "\n")
		if err != nil || strings.Count(log, " begin ") < 2 || strings.Count(log, x.Action) != 1 {
			t.Errorf("want several attempts and one report: %v\n%s", err, log)
		}
	})
}
