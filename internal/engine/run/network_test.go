package run_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// lostNetwork is a run.Network that is lost once, for nine minutes.
type lostNetwork struct{ until time.Time }

func (n *lostNetwork) cut() error {
	if n.until.IsZero() {
		n.until = time.Now().Add(9 * time.Minute)
	}
	return n.connect("m1")
}

func (n *lostNetwork) connect(host string) error {
	if time.Now().Before(n.until) {
		return &agent.LostError{Host: host, Err: errors.New("no route")}
	}
	return nil
}

func (n *lostNetwork) WatchPauses() run.Resumed {
	last := time.Now()
	return func(context.Context) bool {
		time.Sleep(time.Until(n.until))
		defer func() { last = time.Now() }()
		return last.Before(n.until)
	}
}

func TestHealthWaitStartsAgainAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &lostNetwork{}
		l := lab{options: run.Options{Network: n}, connect: n.connect,
			check: func(plan.StepID) (map[string]string, error) { return nil, n.cut() }}
		l.step(plan.Step{StepID: id("m1", "a"), Health: plan.Health{Ensures: []resource.Probe{reboot.Booted{}}}}, adds)
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 1 {
			t.Errorf("Run() = %+v, %v; want 1 step done", r, err)
		}
	})
}

func TestPauseRepeatsARebootOnlyIfItNeverBegan(t *testing.T) {
	for _, lostRequests := range []int{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			n := &lostNetwork{}
			booted := reboot.Booted{}
			requests := 0
			l := lab{options: run.Options{Network: n}, connect: n.connect}
			l.apply = func(context.Context, plan.StepID) error { requests++; return n.cut() }
			l.check = func(plan.StepID) (map[string]string, error) {
				failing := map[string]string{booted.ID().String(): "not rebooted"}
				if requests == lostRequests {
					return failing, errors.New("no reboot has started")
				} else if time.Since(n.until) < 30*time.Second {
					return failing, nil
				}
				return nil, nil
			}

			l.step(plan.Step{StepID: id("m1", "a"), Action: plan.Reboot{Booted: booted, Timeout: time.Minute}}, adds)
			if r, err := l.run(t, t.Context()); err != nil || r.Done != 1 || requests != lostRequests+1 {
				t.Errorf("%d requests, of which %d were lost: %v, %q", requests, lostRequests, err, failures(r.Failed))
			}
		})
	}
}

func TestJoinTokenIsRenewedForALateKubelet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		token := id("m1", "token")
		images := id("m2", "images")
		kubelet := id("m2", "kubelet")
		var issued time.Time
		l := lab{apply: func(_ context.Context, step plan.StepID) error {
			switch {
			case step == token:
				issued = time.Now()
			case step == images:
				time.Sleep(2 * time.Hour)
			case time.Since(issued) > time.Hour:
				return errors.New("the token has expired")
			}
			return nil
		}}
		l.step(plan.Step{StepID: token, Resources: []resource.Resource{kubeapi.BootstrapToken{}}}, adds)
		l.step(plan.Step{StepID: images}, adds)
		l.step(plan.Step{StepID: kubelet, Resources: []resource.Resource{credential.KubeletBootstrap{}},
			Order: plan.Order{Requires: after(token, images)}}, adds)
		if r, err := l.run(t, t.Context()); err != nil || r.Done != 3 {
			t.Errorf("Run() = %+v, %v; want 3 steps done", r, err)
		}
	})
}

// hookOverNetwork loses the network while its first hook runs.
type hookOverNetwork struct {
	*turnKeeper
	network *lostNetwork
}

func (k hookOverNetwork) RunHook(context.Context, string, plan.Hook) error { return k.network.cut() }

func TestHookRunsAgainAfterAPause(t *testing.T) {
	k := pacedLab(withHooks, "p1")
	n := &lostNetwork{}
	k.options.Network, k.options.Turns = n, hookOverNetwork{k, n}
	if steps, r := k.begun(t); len(r.Failed) > 0 || r.Done != 1 {
		t.Errorf("the steps were %q, and the failures %q", steps, failures(r.Failed))
	}
}
