package clusterobjects

import (
	"strings"
	"testing"
)

// Hosts behind one NAT have the address that users reach the API by.
func TestKubeletsPassForNobodyElse(t *testing.T) {
	c := load(t, `- {name: a, address: 192.0.2.1, internalAddresses: [10.0.3.1], roles: [worker],
   kubeletSANs: [a.example, b, 10.0.3.2, kubernetes.default, 10.96.0.1, api.example]}
- {name: b, address: 10.0.3.2, roles: [worker]}`)
	c.Hosts[0].Address, c.Cluster.APIServer.ExtraSANs = "192.0.2.1", []string{"API.example"}
	got, err := inventory(c)
	const want = `{"name":"a","addresses":["10.0.3.1"],"dnsNames":["a","a.example"]}`
	if err != nil || !strings.Contains(got, want) || strings.Count(got, "192.0.2.1") != 1 {
		t.Errorf("the inventory is %s, %v; want %s in it", got, err, want)
	}
}
