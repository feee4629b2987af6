package clusterobjects

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// A kubelet must not get SANs of the API or of other hosts, even if it shares the API's public address behind a NAT.
func TestKubeletsPassForNobodyElse(t *testing.T) {
	c := load(t, `- {name: a, address: 192.0.2.1, internalAddresses: [10.0.3.1], roles: [worker],
   kubeletSANs: [a.example, b, 10.0.3.2, kubernetes.default, 10.96.0.1, api.example]}
- {name: b, address: 10.0.3.2, roles: [worker]}`)
	c.Hosts[0].Address = "192.0.2.1"
	c.Cluster.APIServer.ExtraSANs = []string{"API.example"}
	got, err := inventory(c)
	const want = `{"name":"a","addresses":["10.0.3.1"],"dnsNames":["a","a.example"]}`
	if err != nil || !strings.Contains(got, want) || strings.Count(got, "192.0.2.1") != 1 {
		t.Errorf("inventory = %s, %v; want it to contain %s", got, err, want)
	}
}

func TestWorkersGetNoNameOrAddressOfTheAPI(t *testing.T) {
	c := load(t, `- {name: kubernetes, address: 10.0.3.1, roles: [worker]}
- {name: b, address: b.example, roles: [worker]}
- {name: c, address: c.example, roles: [worker]}`)
	plane := c.With(v1alpha1.ControlPlane)[0]
	c.Host("b").InternalAddresses = []string{c.ServiceAddress(1)[0].String()}
	c.Host("c").InternalAddresses = plane.InternalAddresses
	sans := cluster.SANsOf(c)
	for name, want := range map[string]string{"kubernetes": "10.0.3.1", "b": "b b.example", "c": "c c.example",
		plane.Name: plane.Name + " " + strings.Join(plane.InternalAddresses, " ")} {
		if got := strings.Join(slices.Concat(sans.Approved(*c.Host(name))), " "); got != want {
			t.Errorf("approved SANs of %s = %q, want %q", name, got, want)
		}
	}
}
