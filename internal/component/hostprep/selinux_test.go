package hostprep

import (
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

const (
	enforcing    = "hostPreparation: {selinux: enforcing}\n"
	permissive   = "hostPreparation: {selinux: permissive}\n"
	fileContexts = "/etc/selinux/targeted/contexts/files/file_contexts"
)

func withContainerPolicy(f *facts.Host) { f.SELinux, f.ContainerPolicy = "enforcing", fileContexts }

func TestSELinux(t *testing.T) {
	enforced := func(rules string) []resource.Resource {
		return []resource.Resource{files.Block{Path: fileContexts + ".subs", Name: "containers", Text: rules},
			kernel.SELinux{Mode: "enforcing"}}
	}

	for more, want := range map[string][]resource.Resource{
		"":                                    {kernel.SELinux{Mode: "permissive"}},
		"hostPreparation: {selinux: leave}\n": nil,
		enforcing: enforced(`/usr/local/bin/runc /usr/bin/runc
/usr/local/bin/containerd /usr/bin/containerd
/usr/local/bin/containerd-shim-runc-v2 /usr/bin/containerd-shim-runc-v2
/usr/local/bin/kubernetes /usr/bin/kubelet
/run/nri /run/containerd
`),
		enforcing + "runtime: {name: cri-o, root: /data/crio}\n": enforced(`/usr/local/bin/runc /usr/bin/runc
/usr/local/bin/crio /usr/bin/crio
/usr/local/bin/kubernetes /usr/bin/kubelet
/data/crio /var/lib/containers/storage
/run/nri /run/containerd
`),
	} {
		in := component.Context{Cluster: load(t, more), Bundle: bundle.NewSet(testBundle())}
		var f facts.Host
		withContainerPolicy(&f)
		if got := selinux(in, in.Cluster.Hosts[0], f); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", more, got, want)
		}
	}
}

func TestRestoreAcceptsAnEnforcingHostWithoutADecision(t *testing.T) {
	in := component.Context{Cluster: load(t, ""), Restore: &component.Restore{}}
	if got := checkSELinux(in, in.Cluster.Hosts[0], facts.Host{SELinux: "enforcing"}); len(got) > 0 {
		t.Errorf("checkSELinux() = %v; want no findings", got)
	}
}
