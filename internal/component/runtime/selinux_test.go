package runtime

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

func TestSELinux(t *testing.T) {
	for _, name := range []string{"containerd", "cri-o"} {
		steps, _ := Steps(crioContext(t, "hostPreparation: {selinux: enforcing}\nruntime: {name: "+name+"}\n", rocky))
		if len(steps) == 0 {
			t.Fatalf("%s: no steps", name)
		}
		list := steps[0].Resources
		if !slices.ContainsFunc(list, func(r resource.Resource) bool {
			f, ok := r.(files.File)
			return ok && strings.Contains(string(f.Content), "selinux = true")
		}) {
			t.Errorf("%s: no configuration file turns SELinux on", name)
		}

		position := func(of resource.Resource) int {
			return slices.IndexFunc(list, func(r resource.Resource) bool { return r.ID().Kind == of.ID().Kind })
		}
		if labels, unit := position(kernel.SELinuxLabels{}), position(systemd.Unit{}); labels < 0 || labels > unit {
			t.Errorf("%s: the labels are resource %d and the unit is resource %d", name, labels, unit)
		}
	}
}
