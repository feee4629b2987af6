package runtime

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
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

func TestAddedHandlerInUseBlocksOnlyItsLoss(t *testing.T) {
	for _, c := range []struct {
		runtime string
		added   []string
		blocks  bool
	}{
		{"containerd", []string{"nvidia"}, false},
		{"containerd", nil, true}, // for example, the file that defines it is damaged
		{"cri-o", []string{"nvidia"}, true},
	} {
		k := facts.Kubernetes{Runtime: c.runtime, HandlersInUse: []string{"nvidia"}, AddedHandlers: c.added}
		in := component.Context{Cluster: load(t, ""), Bundle: bundle.NewSet(testBundle()),
			Hosts: map[string]facts.Host{"cp1": {Kubernetes: k}}}
		if got := handlerFindings(in, in.Cluster.Hosts[0]); (len(got) > 0) != c.blocks {
			t.Errorf("%+v: the findings are %v", c, got)
		}
	}
}
