package runtime

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestHandlersAreConfiguredInEachRuntime(t *testing.T) {
	handlers := []v1alpha1.RuntimeHandler{{Name: "crun", Binary: "/usr/bin/crun"}, {Name: "gvisor", Shim: "runsc.v1"}}
	want := `
# From runtime.handlers: crun
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.crun]
runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.crun.options]
BinaryName = "/usr/bin/crun"
SystemdCgroup = true

# From runtime.handlers: gvisor
[plugins."io.containerd.cri.v1.runtime".containerd.runtimes.gvisor]
runtime_type = "runsc.v1"

# From runtime.handlers: crun
[crio.runtime.runtimes.crun]
runtime_path = "/usr/bin/crun"
runtime_root = "/run/crio/handlers/crun"
monitor_path = "` + conmonDir + `/conmon"
monitor_cgroup = "pod"
`
	if got := containerdHandlers(handlers) + crioHandlers(handlers); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}
