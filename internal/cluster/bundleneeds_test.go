package cluster

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestOptionalComponents(t *testing.T) {
	host := func(role v1alpha1.Role, runtime string) v1alpha1.Host {
		return v1alpha1.Host{Roles: []v1alpha1.Role{role}, Runtime: v1alpha1.HostRuntime{Name: runtime}}
	}
	for name, c := range map[string]struct {
		network v1alpha1.Network
		hosts   []v1alpha1.Host
		want    string
	}{
		"standard": {hosts: []v1alpha1.Host{host(v1alpha1.ControlPlane, "")}},
		"everything": {v1alpha1.Network{Policy: true}, []v1alpha1.Host{host(v1alpha1.RegistryRole, ""),
			host(v1alpha1.Worker, v1alpha1.Docker), host(v1alpha1.ControlPlane, v1alpha1.CRIO)},
			"calico cri-o docker registry"},
		"own Calico manifest": {network: v1alpha1.Network{Plugin: v1alpha1.Calico,
			Calico: v1alpha1.CalicoOptions{Manifest: "calico.yaml"}}},
		"host without a kubelet": {hosts: []v1alpha1.Host{host(v1alpha1.RegistryRole, v1alpha1.Docker)},
			want: "registry"},
	} {
		cluster := &Cluster{Cluster: &v1alpha1.Cluster{Network: c.network, Hosts: c.hosts}}
		if got := strings.Join(cluster.OptionalComponents(), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
