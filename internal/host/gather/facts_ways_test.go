package gather

import (
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestWays(t *testing.T) {
	const unit, address = facts.UnitDir + "/" + facts.BalancerUnit, facts.UnitDir + "/" + facts.AddressUnit
	const own = "frontend endpoint\n    bind 127.0.0.1:6443\n    bind [::1]:6443\n    default_backend apiservers\n"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  facts.EndpointServices
	}{
		{"none", nil, facts.EndpointServices{}},
		{"local load balancer", map[string]string{unit: "", facts.BalancerConfig: own},
			facts.EndpointServices{Balancer: true}},
		{"load balancer for other hosts", map[string]string{unit: "", address: "", facts.BalancerConfig: own +
			"    bind [fd00::10]:16443\nfrontend statistics\n    bind 10.0.0.11:9000\n"},
			facts.EndpointServices{Balancer: true, Address: true, Ports: []int{9000, 16443}}},
		{"backends", map[string]string{unit: "", facts.BalancerConfig: own + "\nbackend apiservers\n" +
			"    default-server check check-ssl\n    server cp1 10.0.0.11:6443\n    server cp2 [fd00::12]:6443\n" +
			"\nbackend registries\n    server cp1 10.0.0.11:5000\n"},
			facts.EndpointServices{Balancer: true, APIServers: []string{"10.0.0.11:6443", "[fd00::12]:6443"}}},
		{"a configuration without a unit", map[string]string{facts.BalancerConfig: "    bind 10.0.0.10:16443\n"},
			facts.EndpointServices{}},
		{"a unit without a configuration", map[string]string{unit: ""}, facts.EndpointServices{Balancer: true}},
	} {
		if got := gather(t, c.files).EndpointServices; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
		}
	}
}
