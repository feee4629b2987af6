package systemd_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestWaitForKubeletEndsEarlyIfItKeepsCrashing(t *testing.T) {
	const (
		limit  = 120
		gaveUp = "gave up after 4 crashes with the same error: kubelet.service is activating"
	)
	exits := resource.ServiceState{Code: 1}
	for _, c := range []struct {
		name string
		// The kubelet fails every 10 seconds with this state and log line.
		state resource.ServiceState
		log   string
		// The boot ends at the second bootEnds. The wait succeeds at the second doneAt, unless that is 0.
		bootEnds, doneAt int
		endsAt           int
		want             string
	}{
		{name: "the same error", state: exits, log: "Error: no CPUs", endsAt: 30,
			want: gaveUp + " and exited with code 1 on attempt 4: no CPUs"},
		{name: "ExecStartPre fails", state: resource.ServiceState{Failed: true}, log: "no disk", endsAt: 30,
			want: gaveUp + ": no disk"},
		{name: "a few crashes", state: exits, log: "Error: no CPUs", doneAt: 30, endsAt: 30},
		{name: "a slow boot", state: exits, log: "Error: no disk", bootEnds: 80, doneAt: 100, endsAt: 100},
		{name: "a peer is down", state: exits, log: "Error: connection refused", endsAt: limit},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := hosttest.New("m", nil)
				m.DeclareUnit(systemd.KubeletUnit, true, true)
				m.SetUnit(systemd.KubeletUnit, "activating", c.log)
				start := time.Now()
				elapsed := func() int { return int(time.Since(start).Seconds()) }
				try := func(context.Context) (string, error) {
					if c.doneAt > 0 && elapsed() >= c.doneAt {
						return "", nil
					}
					c.state.Restarts = elapsed() / 10
					m.SetService(systemd.KubeletUnit, c.state)
					m.SetBooting(elapsed() < c.bootEnds)
					return "not yet", nil
				}

				_, err := systemd.PollKubelet(t.Context(), m.Env(nil), time.Second, limit*time.Second, try)
				got := ""
				if err != nil {
					got = err.Error()
				}
				if got != c.want || elapsed() != c.endsAt {
					t.Errorf("the wait ended after %d s with %q; want %d s and %q", elapsed(), got, c.endsAt, c.want)
				}
			})
		})
	}
}
