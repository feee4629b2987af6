package v1alpha1

import (
	"errors"
	"strings"
	"testing"
)

// TestEtcd lists the expected prefix of each validation error, in order. Valid settings have none.
func TestEtcd(t *testing.T) {
	const (
		line     = "cluster.yaml:7:"
		external = "etcd: {external: {endpoints: ['https://a:2379'], ca: a, certificate: b, key: c}}"
	)
	for etcd, want := range map[string][]string{
		"etcd: {}": nil,
		"etcd: {clientPort: 4001, peerPort: 7001}": nil,
		"etcd: {clientPort: 2380, peerPort: 2379}": nil,
		"etcd: {clientPort: 80, peerPort: 70000}": {
			line + "20: etcd.clientPort: 80 is invalid; expected 1024 to 65535",
			line + "34: etcd.peerPort: 70000 is invalid; expected 1024 to 65535"},
		"etcd: {clientPort: 4001, peerPort: 4001}": {line +
			"36: etcd.peerPort: port 4001 is used by etcd client traffic; expected another port"},
		"etcd: {clientPort: 2380}": {line +
			"20: etcd.clientPort: port 2380 is used by etcd peer traffic"},
		"etcd: {clientPort: 2381}": {line +
			"20: etcd.clientPort: port 2381 is used by the etcd health endpoint"},
		"etcd: {clientPort: 6443}": {line +
			"20: etcd.clientPort: port 6443 is used by API servers"},
		"etcd: {peerPort: 10250}": {line + "18: etcd.peerPort: port 10250 is used by the kubelet"},
		"etcd: {peerPort: 30001}": {line +
			"18: etcd.peerPort: port 30001 is in the NodePort range"},
		"apiServer: {port: 2379}": {line +
			"19: apiServer.port: port 2379 is used by etcd client traffic"},
		"apiServer: {port: 2379}\netcd: {clientPort: 4001}":                                       nil,
		"etcd: {events: {hosts: [cp1]}}":                                                          nil,
		"etcd: {events: {hosts: [cp1], clientPort: 4001, peerPort: 4002, dataDir: /data/events}}": nil,
		"etcd: {events: {hosts: [cp2]}}": {line +
			"25: etcd.events.hosts[0]: there is no host \"cp2\""},
		"etcd: {events: {hosts: [w1]}}": {line +
			"25: etcd.events.hosts[0]: w1 has neither of these roles"},
		"etcd: {events: {hosts: [cp1, cp1]}}": {line +
			"30: etcd.events.hosts[1]: cp1 is given twice"},
		"etcd: {events: {clientPort: 4001}}": {line +
			"16: etcd.events: no hosts are listed for the events cluster"},
		"etcd: {events: {hosts: [cp1], clientPort: 2379}}": {line +
			"43: etcd.events.clientPort: port 2379 is used by etcd client traffic"},
		"etcd: {events: {hosts: [cp1], dataDir: /var/lib/etcd}}": {line + "40: etcd.events.dataDir: "},
		external:           nil,
		external + " # ok": nil,
		"etcd: {external: {endpoints: ['https://a:2379', 'https://[fd00::1]:4001'], ca: a, certificate: b, key: c, " +
			"prefix: /of/this-one}}": nil,
		"etcd: {external: {endpoints: []}}": {line +
			"18: etcd.external: no endpoints are listed for the external etcd; expected etcd.external.endpoints, or remove this section"},
		"etcd: {external: {prefix: /a}}": {line + "18: etcd.external: no endpoints are listed for the external etcd"},
		"etcd: {external: {endpoints: [https://a:2379, 'https://a:2379']}}": {
			line + "18: etcd.external.ca: it is missing; expected a file with etcd's CA certificates",
			line + "18: etcd.external.certificate: it is missing", line + "18: etcd.external.key: it is missing",
			line + "47: etcd.external.endpoints[1]: https://a:2379 is given twice",
		},
		"etcd: {external: {ca: a, certificate: b, key: c, prefix: registry/, endpoints: ['http://a:2379', " +
			"'https://a', 'https://a:2379/x', '']}}": {
			line + "58: etcd.external.prefix: \"registry/\" is invalid; expected a path such as /registry",
			line +
				"81: etcd.external.endpoints[0]: \"http://a:2379\" is invalid; expected a client URL",
			line + "98: etcd.external.endpoints[1]", line + "111: etcd.external.endpoints[2]",
			line + "131: etcd.external.endpoints[3]: it is empty",
		},
		"etcd: {dataDir: /data/etcd, events: {hosts: [cp1]}, external: {endpoints: ['https://a:2379'], ca: a, " +
			"certificate: b, key: c}}": {
			line + "17: etcd.dataDir: this field does not apply to an external etcd",
			line + "37: etcd.events: an events cluster cannot be combined with an external etcd",
		},
		"apiServer: {extraArgs: {etcd-servers-overrides: '/pods#https://a'}}": {line +
			"49: apiServer.extraArgs.etcd-servers-overrides: this setting is managed by Kubewright: use etcd.events"},
	} {
		_, err := Parse("cluster.yaml", []byte(endpointHosts+etcd+"\n"))
		var said []string
		if invalid, ok := errors.AsType[InvalidError](err); ok {
			said = strings.Split(invalid.Error(), "\n")
		} else if err != nil {
			t.Fatal(err)
		}
		if len(said) != len(want) {
			t.Errorf("%s: got %q; want %q", etcd, said, want)
			continue
		}

		for i := range want {
			if !strings.HasPrefix(said[i], want[i]) {
				t.Errorf("%s: got %s; want %s", etcd, said[i], want[i])
			}
		}
	}
}

// With an external etcd, any number of control plane hosts is valid, and no host may have the etcd role.
func TestHostsWithExternalEtcd(t *testing.T) {
	const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: cp1, address: 10.0.0.1, roles: [control-plane]}
- {name: cp2, address: 10.0.0.2, roles: [control-plane]}
etcd: {external: {endpoints: ['https://a:2379'], ca: a, certificate: b, key: c}}
`
	c, err := Parse("cluster.yaml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}

	if c.Etcd.External.Prefix != "/registry" {
		t.Errorf("the prefix is %q", c.Etcd.External.Prefix)
	}
	_, err = Parse("cluster.yaml", []byte(strings.Replace(file, "2, roles: [control-plane", "2, roles: [etcd", 1)))
	if err == nil || !strings.Contains(err.Error(),
		"cluster.yaml:6:41: hosts[1].roles: cp2 has the role etcd, but etcd is external") {
		t.Errorf("with an etcd host: got %v", err)
	}
}
