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
		"everything": {v1alpha1.Network{Plugin: v1alpha1.Calico}, []v1alpha1.Host{host(v1alpha1.RegistryRole, ""),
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

// A host's needs can block the host, so they must not include Helm.
func TestOptionalComponentsOfAddonsAndCharts(t *testing.T) {
	worker := v1alpha1.Host{Roles: []v1alpha1.Role{v1alpha1.ControlPlane, v1alpha1.Worker}}
	balancer := v1alpha1.Host{Roles: []v1alpha1.Role{v1alpha1.LoadBalancer}}
	c := &Cluster{Cluster: &v1alpha1.Cluster{Hosts: []v1alpha1.Host{worker, balancer},
		Charts: []v1alpha1.Chart{{Name: "web"}},
		Addons: v1alpha1.Addons{LocalStorage: v1alpha1.LocalStorage{Enabled: true},
			LoadBalancer: v1alpha1.ServiceLoadBalancer{Addresses: []string{"192.0.2.200"}},
			Ingress:      v1alpha1.Ingress{Enabled: true}}}}
	for want, names := range map[string][]string{
		"helm local-storage metallb traefik": c.OptionalComponents(),
		"local-storage metallb traefik":      c.OptionalComponentsOf(worker),
		"":                                   c.OptionalComponentsOf(balancer),
	} {
		if got := strings.Join(names, " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
