package proof

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/drain"
)

func TestRollbackTestsBrokenPodsOnlyAtTheEnd(t *testing.T) {
	for _, heals := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(faults{})
			if f.change(t, "w1", faults{unready: true}) == nil {
				t.Fatal("the bad change passed")
			}
			p, start := f.command(t, false), time.Now()
			back := p.ForRollback()
			back.Before(t.Context(), "w1", run.Change{Step: "kubelet"})
			if _, err := back.After(t.Context(), "w1"); err != nil || len(back.Pending()) > 0 ||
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
			f, d, start := newFleet(faults{}), drain.Drain{Node: "c3", Returns: true}, time.Now()
			f.command(t, false).storeEvictions(t.Context(), "w1", lostWorkload(failure))
			hold := f.command(t, false).ForRollback().CheckDrain(t.Context(), d, nil)
			if hold.Why != "" || time.Since(start) > 0 {
				t.Errorf("%q: the rollback is held for %s: %s", failure, time.Since(start), hold.Why)
			}
			if f.command(t, false).CheckDrain(t.Context(), d, nil).Why == "" {
				t.Errorf("%q: an apply is not held", failure)
			}
		})
	}
}

func TestEvictionsOutlastAnAPIOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, start := newFleet(faults{apiBackAt: time.Now().Add(time.Hour)}), time.Now()
		p := f.command(t, false)
		for _, host := range []string{"c3", "w1"} {
			p.storeEvictions(t.Context(), host, lostWorkload(""))
			if err := p.AfterDrain(t.Context(), host); err != nil || time.Since(start) >= 2*timing.Recovery {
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
