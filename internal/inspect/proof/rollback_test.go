package proof

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/run"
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
