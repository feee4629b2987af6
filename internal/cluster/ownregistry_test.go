package cluster

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestTLSServerName(t *testing.T) {
	c := &Cluster{Cluster: &v1alpha1.Cluster{Hosts: []v1alpha1.Host{{Name: "a", Address: "10.0.0.1"},
		{Name: "b", Address: "10.0.0.2", Roles: []v1alpha1.Role{v1alpha1.RegistryRole}}}}}
	c.Endpoint.Name = "api.test"
	c.Registry.Address = "10.0.0.9"
	for host, want := range map[string]string{"10.0.0.1": "", "10.0.0.2": "api.test", "10.0.0.9": "api.test"} {
		if got := c.TLSServerName("https://" + host + ":6443"); got != want {
			t.Errorf("%s: %q; want %q", host, got, want)
		}
	}
}
