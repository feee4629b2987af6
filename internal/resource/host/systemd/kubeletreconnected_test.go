package systemd_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestKubeletReconnected(t *testing.T) {
	r := systemd.KubeletReconnected{Manifest: "/etc/kubernetes/manifests/kube-apiserver.yaml"}
	for name, c := range map[string]struct {
		lead, clockStep time.Duration
		restarts        int
	}{
		"a long wait":          {20 * time.Second, 0, 1},
		"a short wait":         {5 * time.Second, 0, 0},
		"a clock set forwards": {20 * time.Second, time.Hour, 1},
		"a clock set back":     {20 * time.Second, -time.Hour, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := hosttest.New("m1", nil)
			env := m.Env(nil)
			o, err := r.Observe(t.Context(), env)
			if d := r.Diff(o); err != nil || len(d) != 1 || d[0].Disturbs {
				t.Errorf("%s: the plan for a fresh host has %v, %v", name, d, err)
			}

			m.DeclareUnit(systemd.KubeletUnit, true, true)
			time.Sleep(c.lead)
			resourcetest.WriteFile(t, env, r.Manifest, "kind: Pod")
			time.Sleep(5 * time.Second)
			m.SetClock(c.clockStep)
			resourcetest.Settled(t, r, env)
			resourcetest.Settled(t, r, env)
			if got := m.Restarts(systemd.KubeletUnit); got != c.restarts {
				t.Errorf("%s: %d restarts, want %d", name, got, c.restarts)
			}
		})
	}
}
