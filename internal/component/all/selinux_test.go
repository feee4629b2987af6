package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// A runtime that confines containers would cut the control plane and flannel off from their files, unless they run as
// spc_t.
func TestSELinuxSettingsGoTogether(t *testing.T) {
	pods := []string{"/etc/kubernetes/manifests/etcd.yaml", "/etc/kubernetes/manifests/kube-apiserver.yaml",
		"/etc/kubernetes/manifests/kube-controller-manager.yaml", "/etc/kubernetes/manifests/kube-scheduler.yaml",
		"kube-flannel-ds"}
	const enforcing = "hostPreparation: {selinux: enforcing}\n"
	for more, want := range map[string][]string{
		"":                                    nil,
		"hostPreparation: {selinux: leave}\n": nil,
		enforcing:                             append([]string{"/etc/containerd/config.toml"}, pods...),
	} {
		w := alltest.InputFor(t, "- {name: cp1, address: 10.0.0.11, roles: [control-plane]}\n"+more,
			func(_ string, f *facts.Host) { f.SELinux, f.ContainerPolicy = "enforcing", "/file_contexts" })
		steps, _ := all.Standard(clustertest.Everything())(w)
		var got []string
		for _, s := range steps {
			for _, r := range s.Resources {
				f, ok := r.(files.File)
				if text := string(f.Content); ok &&
					(strings.Contains(text, "type: spc_t") || strings.Contains(text, "selinux = true")) {
					got = append(got, f.Path)
				}
			}
		}

		for _, o := range objects(steps) {
			if text := string(o.Object); strings.Contains(text, "seLinuxOptions") &&
				strings.Contains(text, `"name":"kube-flannel-ds"`) {
				got = append(got, "kube-flannel-ds")
			}
		}

		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%q: got SELinux settings in %q, want %q", more, got, want)
		}
	}
}
