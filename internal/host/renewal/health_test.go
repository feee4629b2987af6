package renewal

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestWaitAfterRenewalEndsEarlyIfAReaderKeepsCrashing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := hosttest.New("m", nil)
		m.DeclareUnit(scheduler, true, true)
		m.SetUnit(scheduler, "activating", "Error: bad certificate")
		for restarts := range 10 {
			crash := time.AfterFunc(time.Duration(restarts)*systemd.CrashPause,
				func() { m.SetCrashes(scheduler, restarts, 1) })
			defer crash.Stop()
		}

		// The stored probe fails too, but does not know why.
		m.DeclareUnit("other.service", false, true)
		probe, err := resource.Encode(systemd.UnitActive{Name: "other.service"})
		check(t, err)
		w := work{Settings: Settings{Probes: []resource.Encoded{probe}},
			readers: []resource.Resource{systemd.Unit{Name: scheduler}}}

		start := time.Now()
		err = awaitHealth(t.Context(), m.Env(nil), w)
		if err == nil || !strings.Contains(err.Error(), "bad certificate") || time.Since(start) > 35*time.Second {
			t.Errorf("awaitHealth() = %v after %s; want the reader's error within 35s", err, time.Since(start))
		}
	})
}
