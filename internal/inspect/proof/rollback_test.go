package proof

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/run"
)

func TestRollbackTestsBrokenPodsOnlyAtTheEnd(t *testing.T) {
	for _, heals := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{})
			if f.change(t, "w1", faults{unready: true}) == nil {
				t.Fatal("the bad change passed")
			}
			p := f.command(t, false)
			start := time.Now()
			p.ForRollback()
			p.Begin(t.Context(), "w1", run.Change{Step: "kubelet"})
			if err := p.runChecks(t, "w1"); err != nil || len(p.Pending()) > 0 ||
				time.Since(start) > 10*time.Second {
				t.Errorf("the rollback is held after %s: %v", time.Since(start), err)
			}

			f.unready = !heals
			if failed := p.Settle(t.Context()); (len(failed) == 0) != heals {
				t.Errorf("the Pod heals: %t, but the failures are %v", heals, failed)
			}
		})
	}
}

func lostWorkload(failure string) facts.Evictions {
	return facts.Evictions{Workloads: []facts.Evicted{{Ready: 1}}, Timeout: time.Minute, Failure: failure}
}

func TestEarlierEvictionsDoNotHoldARollback(t *testing.T) {
	for _, failure := range []string{"web is down", ""} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{})
			start := time.Now()
			f.command(t, false).storeEvictions(t.Context(), "w1", lostWorkload(failure))

			p := f.command(t, false)
			p.ForRollback()
			if err := p.runChecks(t, "w1"); err != nil || len(p.Pending()) > 0 || time.Since(start) > 0 {
				t.Errorf("%q: the rollback is held for %s by %+v: %v", failure, time.Since(start), p.Pending(), err)
			}
			if f.command(t, false).runChecks(t, "w1") == nil {
				t.Errorf("%q: an apply is not held", failure)
			}
		})
	}
}

func TestOnlyARollbackCorrectsAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{})
		if f.change(t, "w1", faults{start: condition.Starting}) == nil {
			t.Fatal("the bad change passed")
		}

		for _, rollsBack := range []bool{false, true, false} {
			p := f.command(t, false)
			if rollsBack {
				p.ForRollback()
			}
			p.Begin(t.Context(), "w1", run.Change{Step: "kubelet"})
			if got := p.Pending()[0].Corrected; (len(got) > 0) != rollsBack {
				t.Errorf("after a command with rollback=%t, the corrected steps are %v", rollsBack, got)
			}
		}
	})
}

func TestEvictionsOutlastAnAPIOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(faults{apiBackAt: time.Now().Add(time.Hour)})
		start := time.Now()
		p := f.command(t, false)
		for _, host := range []string{"c3", "w1"} {
			p.storeEvictions(t.Context(), host, lostWorkload(""))
			if err := p.runChecks(t, host); err != nil || time.Since(start) >= 2*timing.Recovery {
				t.Errorf("%s: got %v after %s", host, err, time.Since(start))
			}
		}

		f.faults = faults{}
		for _, later := range []*Prover{p, f.command(t, false)} {
			if failed := later.Settle(t.Context()); len(failed) != 2 {
				t.Errorf("got the failures %v, want both hosts", failed)
			}
		}
	})
}
