package systemd_test

import (
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestKubeletRestartsAfterItsRuntimeOnlyIfItUsedCgroupfs(t *testing.T) {
	const runtime = "containerd.service"
	for cgroup, want := range map[string]int{
		"/sys/fs/cgroup/kubepods":        1,
		"/sys/fs/cgroup/memory/kubepods": 1,
		"/sys/fs/cgroup/kubepods.slice":  0,
	} {
		m := hosttest.New("m1", nil)
		env := m.Env(nil)
		resourcetest.WriteFile(t, env, cgroup+"/cgroup.procs", "")
		m.DeclareUnit(systemd.KubeletUnit, true, true)
		m.SetClock(time.Minute)
		m.DeclareUnit(runtime, true, true)
		m.SetClock(2 * time.Minute)

		for range 2 {
			if err := resource.Ensure(t.Context(), env,
				systemd.KubeletCgroups{Runtime: []string{runtime}}); err != nil {
				t.Fatal(err)
			}
		}
		if got := m.Restarts(systemd.KubeletUnit); got != want {
			t.Errorf("with %s, two runs restarted the kubelet %d times; want %d", cgroup, got, want)
		}
	}
}
