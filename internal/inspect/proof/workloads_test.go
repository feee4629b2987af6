package proof

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

const testDrainTimeout = 20 * time.Minute

// drain stores the baselines of a node, and returns that of its one workload.
func (p *Prover) drain(t *testing.T, node string) facts.Evicted {
	p.Begin(t.Context(), node, run.Change{Step: plan.DrainKey})
	return p.BeginDrain(t.Context(), drain.Drain{Node: node, Returns: true, Timeout: testDrainTimeout}).Evicted[0]
}

// uncordon runs the checks of a drained node.
func (p *Prover) uncordon(t *testing.T, node string) error {
	if v := p.Run(t.Context(), run.Proof{Kind: run.HostProof, Host: node}); v.Err != nil {
		t.Fatalf("the uncordon of %s waits: %v", node, v.Err)
	}
	return p.Run(t.Context(), run.Proof{Kind: run.WorkloadsProof, Host: node, Steps: []plan.Key{plan.DrainKey},
		Step: &plan.StepChange{}}).Err
}

func TestOutcomeDecidesAfterTheUncordon(t *testing.T) {
	for name, c := range map[string]struct {
		after            faults
		failure, warning string
		took             time.Duration
	}{
		"back":       {after: faults{replicas: 3}},
		"fewer":      {after: faults{replicas: 2}, warning: "2 of 3 replicas", took: testDrainTimeout},
		"none ready": {failure: "0 of 3 replicas", took: testDrainTimeout},
		"no DaemonSet": {after: faults{replicas: 3, noDaemonSet: true}, failure: "agent is down",
			warning: "w1 is cordoned again", took: testDrainTimeout},
		"no DaemonSet, and evicted Pods need the node": {after: faults{noDaemonSet: true}, failure: "agent is down",
			took: testDrainTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{replicas: 3})
			start := time.Now()
			p := f.command(t, false)
			p.drain(t, "w1")
			f.faults = c.after

			f.expect(t, name, p.uncordon(t, "w1"), c.failure, c.warning)
			if took := time.Since(start); took < c.took || took > c.took+time.Minute {
				t.Errorf("%s: the verdict took %s, want %s", name, took, c.took)
			}
			if want := strings.Contains(c.warning, "cordoned"); slices.Contains(f.cordoned, "w1") != want {
				t.Errorf("%s: the cordoned nodes are %v; want w1 among them: %t", name, f.cordoned, want)
			}
		})
	}
}

func TestLossesDoNotAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{replicas: 3})
		p := f.command(t, false)
		p.drain(t, "w1")
		f.replicas = 2
		if got := p.drain(t, "c3"); got.Ready != 3 || got.Short {
			t.Errorf("the baseline of a concurrent drain is %+v, want 3 ready and not short", got)
		}

		f.expect(t, "a Pod is missing, which another drain has evicted", p.uncordon(t, "w1"), "", "")
		f.expect(t, "the last drain has ended", p.uncordon(t, "c3"), "", "2 of 3 replicas")
		if got := p.drain(t, "c1"); got.Ready != 3 || !got.Short {
			t.Errorf("the baseline of a later drain is %+v, want 3 ready and short", got)
		}
	})
}

func TestConcurrentDrainsDoNotExcuseEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{replicas: 3})
		killed := f.command(t, false)
		killed.drain(t, "w1")
		killed.drain(t, "c3")
		f.replicas = 2

		next := f.command(t, false)
		f.expect(t, "the next command", next.uncordon(t, "w1"), "", "2 of 3 replicas")
	})
}

func TestCancelErasesNoLoss(t *testing.T) {
	for name, c := range map[string]struct {
		after faults
		kept  bool
	}{
		"all is back":    {after: faults{replicas: 1}},
		"no DaemonSet":   {after: faults{replicas: 1, noDaemonSet: true}, kept: true},
		"no evicted Pod": {kept: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{replicas: 1})
			f.command(t, false).drain(t, "w1")
			f.faults = c.after

			f.command(t, false).ForgetCanceled(t.Context(), plan.DrainKey)
			if got := f.command(t, false).Pending(); (len(got) > 0) != c.kept {
				t.Errorf("%s: the pending checks are %+v; want one: %t", name, got, c.kept)
			}
		})
	}
}

func TestDrainIsRefusedOnlyForAWorkloadThatWasDownToOneReplica(t *testing.T) {
	web := replicas.Resident{LastReplica: "Pod b crashes",
		Evicted: facts.Evicted{Workload: "Deployment shop/web", UID: "web", Degraded: true}}
	starting := web
	starting.Degraded = false

	for name, c := range map[string]struct {
		web              replicas.Resident
		accepted         []string
		unfinished       []facts.Evicted
		refused, delayed bool
	}{
		"degraded":                  {web: web, refused: true, delayed: true},
		"a replica is starting":     {web: starting, delayed: true},
		"accepted":                  {web: web, accepted: []string{"shop/web"}},
		"another one is accepted":   {web: web, accepted: []string{"shop/db"}, refused: true, delayed: true},
		"reduced by the same drain": {web: web, unfinished: []facts.Evicted{{UID: "web", Replicated: true}}},
	} {
		d := drain.Drain{Node: "w1", Returns: true, Interruptible: c.accepted}
		hold := lastReplica(d, []replicas.Resident{c.web}, c.unfinished, nil)
		if strings.Contains(hold.Why, "--allow Interruption=shop/web") != c.refused || (hold.Delay != "") != c.delayed {
			t.Errorf("%s: got %+v; want refused=%t, delayed=%t", name, hold, c.refused, c.delayed)
		}
	}
}

func TestPodsAreWatchedWhileServicesStayHealthy(t *testing.T) {
	const probeTime, hold = 33 * time.Second, 12 * time.Second
	// All times count from the moment at which the host's services were healthy again.
	for _, c := range []struct {
		name                 string
		unreadyAt, apiBackAt time.Duration
		// passesAt is zero if the check fails.
		passesAt time.Duration
	}{
		{name: "healthy", passesAt: resumeTime + probeTime},
		{name: "a probe fails at the last moment", unreadyAt: resumeTime + probeTime},
		{name: "the node is slow to work again", apiBackAt: hold + time.Second, passesAt: hold + probeTime},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{probeTime: probeTime})
			p := f.command(t, false)
			p.Begin(t.Context(), "w1", run.Change{Step: "kubelet"})
			settledAt := time.Now()
			f.apiBackAt = settledAt.Add(c.apiBackAt)
			if c.unreadyAt > 0 {
				f.unreadyAt = settledAt.Add(c.unreadyAt)
			}
			time.Sleep(hold)

			p.Run(t.Context(), run.Proof{Kind: run.HostProof, Host: "w1", SettledAt: settledAt})
			err := p.Run(t.Context(), run.Proof{Kind: run.WorkloadsProof, Host: "w1"}).Err
			if took := time.Since(settledAt); (err != nil) != (c.passesAt == 0) || (err == nil && took != c.passesAt) {
				t.Errorf("%s: the check ended after %s with %v; want a pass after %s", c.name, took, err, c.passesAt)
			}
		})
	}
}
