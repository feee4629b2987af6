package v1alpha1

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

const endpointHosts = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: w1.example, internalAddresses: [10.0.0.21], roles: [worker]}
`

// TestEndpoint lists the expected prefix of each validation error, in order. Valid endpoints have none.
func TestEndpoint(t *testing.T) {
	const line = "cluster.yaml:7:"
	for endpoint, want := range map[string][]string{
		"{}":                         nil,
		"{kind: local, local: true}": nil,
		"{kind: floating}":           {line + `18: endpoint.kind: "floating" is invalid`},
		"{address: 10.0.0.10, port: 443}": {
			line + "21: endpoint.address: this field does not apply to kind local",
			line + "38: endpoint.port: this field does not apply to kind local"},

		"{kind: external, address: 10.0.0.10}":                                          nil,
		`{kind: external, address: "fd00::10"}`:                                         nil,
		"{kind: external, address: api.example.com}":                                    nil,
		"{kind: external, address: api.example.com, name: api.example.com}":             nil,
		"{kind: external, address: 10.0.0.10, port: 443, local: true}":                  nil,
		"{kind: external, address: api.example.com, name: api.a.internal, local: true}": nil,
		"{kind: external}": {line +
			"11: endpoint.address: it is missing; expected an IP address or a DNS name"},
		"{kind: external, address: 10.0.0.11}":      {line + "37: endpoint.address: 10.0.0.11 is the address of host cp1"},
		"{kind: external, address: 10.0.0.21}":      {line + "37: endpoint.address: 10.0.0.21 is the address of host w1"},
		"{kind: external, address: w1.example}":     {line + "37: endpoint.address: w1.example is a single host"},
		"{kind: external, address: 127.0.0.1}":      {line + `37: endpoint.address: "127.0.0.1" is invalid`},
		"{kind: external, address: 10.0.0.256}":     {line + `37: endpoint.address: "10.0.0.256" is invalid`},
		"{kind: external, address: balancer}":       {line + `37: endpoint.address: "balancer" is invalid`},
		"{kind: external, address: 'https://a.b/'}": {line + `37: endpoint.address: "https://a.b/" is invalid`},
		"{kind: external, address: 10.96.0.10}": {line +
			"37: endpoint.address: 10.96.0.10 is within 10.96.0.0/16"},
		"{kind: external, address: a.b, port: 0}": {line + "48: endpoint.port: 0 is invalid; expected 1 to 65535"},
		"{kind: external, address: a.b, port: 70000}": {line +
			"48: endpoint.port: 70000 is invalid; expected 1 to 65535"},
		"{kind: external, address: a.b, port: 443}": {line +
			"48: endpoint.port: 443 differs from the API server port 6443, but all nodes use the same name and " +
			"port for the API"},
		"{kind: external, address: a.b, name: api.a.internal}": {
			line +
				"48: endpoint.name: workers resolve api.a.internal through /etc/hosts, which needs an IP address, " +
				"but endpoint.address is the DNS name a.b; expected the same"},

		"{kind: keepalived, address: 10.0.0.10}":              nil,
		"{kind: keepalived, address: 10.0.0.10, local: true}": nil,
		"{kind: keepalived, address: 10.0.0.10, keepalived: {role: control-plane, routerID: 51, interval: 500ms, " +
			"priorities: {cp1: 200}, preempt: true, balancerPort: 8443}}": nil,
		"{kind: keepalived, address: 10.0.0.10, keepalived: {statistics: {credentials: {username: admin, " +
			"passwordFile: stats}}}}": nil,
		"{kind: keepalived}": {line +
			"11: endpoint.address: it is missing; expected an unused IP address"},
		"{kind: keepalived, address: a.example.com}": {line +
			`39: endpoint.address: "a.example.com" is invalid; expected an unused IP address`},
		"{kind: keepalived, address: 10.0.0.21}": {line +
			"39: endpoint.address: 10.0.0.21 is the address of host w1"},
		"{kind: keepalived, address: 10.244.1.1}": {line +
			"39: endpoint.address: 10.244.1.1 is within 10.244.0.0/16"},
		"{kind: keepalived, address: 10.96.1.1}": {line +
			"39: endpoint.address: 10.96.1.1 is within 10.96.0.0/16"},
		"{kind: keepalived, address: 10.0.0.10, port: 443}": {line +
			"56: endpoint.port: the virtual IP always uses the API server port"},
		"{kind: keepalived, address: 10.0.0.10, keepalived: {role: loadbalancer}}": {line +
			"69: endpoint.keepalived.role: no host has the role loadbalancer"},
		"{kind: keepalived, address: 10.0.0.10, keepalived: {role: worker}}": {line +
			`69: endpoint.keepalived.role: "worker" is invalid; expected loadbalancer or control-plane`},
		"{kind: keepalived, address: 10.0.0.10, keepalived: {routerID: 256, interval: 2s, balancerPort: 6443}}": {
			line + "73: endpoint.keepalived.routerID: 256 is invalid; expected 1 to 255",
			line +
				`88: endpoint.keepalived.interval: "2s" is invalid; expected a multiple of 10ms, from 100ms to 1s`,
			line + "106: endpoint.keepalived.balancerPort: port 6443 is used by API servers"},
		"{kind: keepalived, address: 10.0.0.10, keepalived: {interval: 333ms, priorities: {cp1: 255, w1: 10}}}": {
			line + `73: endpoint.keepalived.interval: "333ms" is invalid`,
			line + "98: endpoint.keepalived.priorities.cp1: 255 is invalid; expected 1 to 254",
			line +
				`107: endpoint.keepalived.priorities.w1: there is no such host "w1"; expected the name of a host with the role control-plane`},
		"{kind: keepalived, address: 10.0.0.10, keepalived: {statistics: {port: 16443, credentials: {username: " +
			"'a:b'}}}}": {
			line + "82: endpoint.keepalived.statistics.port: port 16443 is used by load balancers",
			line + "102: endpoint.keepalived.statistics.credentials: 0 password sources are set",
			line + `113: endpoint.keepalived.statistics.credentials.username: "…" is invalid`},
		"{kind: keepalived, address: 10.0.0.10, keepalived: {statistics: {port: 9001}}}": {
			line + "75: endpoint.keepalived.statistics.credentials: 0 password sources are set",
			line + "75: endpoint.keepalived.statistics.credentials.username: it is missing; expected a user name"},
		"{keepalived: {preempt: true}}": {line +
			"24: endpoint.keepalived: the kind local has no virtual IP; expected endpoint.kind: keepalived"},
		"{kind: external, address: 10.0.0.10, keepalived: {routerID: 7}}": {line +
			"60: endpoint.keepalived: the kind external has no virtual IP"},
	} {
		t.Run(endpoint, func(t *testing.T) {
			_, err := Parse("cluster.yaml", []byte(endpointHosts+"endpoint: "+endpoint+"\n"))
			var said []string
			if invalid, ok := errors.AsType[InvalidError](err); ok {
				said = strings.Split(invalid.Error(), "\n")
			} else if err != nil {
				t.Fatal(err)
			}
			if len(said) != len(want) {
				t.Fatalf("got %q, want %q", said, want)
			}

			for i := range want {
				if !strings.HasPrefix(said[i], want[i]) {
					t.Errorf("got\n%s\nwant prefix\n%s", said[i], want[i])
				}
			}
		})
	}
}

// TestLoadBalancers checks the validation of hosts with the loadbalancer role.
func TestLoadBalancers(t *testing.T) {
	const lb = "- {name: lb1, address: 10.0.0.31, roles: [loadbalancer]}\n"
	for endpoint, want := range map[string]string{
		"{kind: keepalived, address: 10.0.0.10}":                                       "",
		"{kind: keepalived, address: 10.0.0.10, keepalived: {priorities: {lb1: 200}}}": "",
		"{}": "7:42: hosts[2].roles: lb1 has the role loadbalancer, which is " +
			"unused with endpoint kind local",
		"{kind: external, address: 10.0.0.10}": "7:42: hosts[2].roles: lb1 has the role loadbalancer, which is " +
			"unused with endpoint kind external",
		"{kind: keepalived, address: 10.0.0.31}": "8:39: endpoint.address: 10.0.0.31 is the address of host lb1",
		"{kind: keepalived, address: 10.0.0.10, keepalived: {role: control-plane}}": "7:42: hosts[2].roles: this " +
			"host has the role loadbalancer, but the VIP runs on hosts with the role control-plane",
	} {
		_, err := Parse("cluster.yaml", []byte(endpointHosts+lb+"endpoint: "+endpoint+"\n"))
		if said := fmt.Sprint(err); (err == nil) != (want == "") ||
			(err != nil && !strings.HasPrefix(said, "cluster.yaml:"+want)) {
			t.Errorf("%s: %v; want %q", endpoint, err, want)
		}
	}
}

func TestEndpointDefaults(t *testing.T) {
	for endpoint, want := range map[string]Endpoint{
		"{kind: external, address: 10.0.0.10}": {Kind: ExternalEndpoint,
			Name: "api.prod.internal", Address: "10.0.0.10", Port: 7443},
		"{kind: external, address: a.example}": {Kind: ExternalEndpoint, Name: "a.example",
			Address: "a.example", Port: 7443},
		"{kind: external, address: a.example, local: true}": {Kind: ExternalEndpoint,
			Name: "api.prod.internal", Address: "a.example", Port: 7443, Local: true},
		"{kind: external, address: a.example, port: 1, local: true}": {Kind: ExternalEndpoint,
			Name: "api.prod.internal", Address: "a.example", Port: 1, Local: true},
		"{kind: keepalived, address: 10.0.0.10, keepalived: {statistics: {credentials: {username: a, passwordEnv: B}}}}": {Kind: KeepalivedEndpoint, Name: "api.prod.internal", Address: "10.0.0.10",
			Keepalived: Keepalived{Role: ControlPlane, RouterID: 10, Interval: "300ms", BalancerPort: 16443,
				Statistics: Statistics{Port: 9000, Credentials: Credentials{Username: "a", PasswordEnv: "B"}}}},
		"{local: true}": {Kind: LocalEndpoint, Name: "api.prod.internal", Local: true},
	} {
		c, err := Parse("cluster.yaml", []byte(endpointHosts+"apiServer: {port: 7443}\nendpoint: "+endpoint+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(c.Endpoint, want) {
			t.Errorf("%s: got %+v, want %+v", endpoint, c.Endpoint, want)
		}
	}
}
