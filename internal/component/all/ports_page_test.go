package all_test

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
)

// docs/reference/ports.md lists exactly the ports that components declare: open ports in its first table, the rest in
// its second.
func TestPortsPage(t *testing.T) {
	const credentials = "{username: a, passwordFile: b}"
	want := map[bool]map[string]bool{true: {}, false: {}} // keyed by whether the port is open
	var cases []component.Context
	for _, more := range []string{
		"",
		"addons: {ingress: {enabled: true}}",
		"manifests: [{name: a, path: a, ports: [179/tcp]}]",
		"addons: {loadBalancer: {addresses: [10.0.0.200]}}",
		"network: {flannel: {backend: wireguard}}",
		"network: {plugin: calico, calico: {typha: 1}}",
		"network: {plugin: calico, calico: {encapsulation: ipip}}",
		"- {name: e1, address: 10.0.0.31, roles: [etcd]}\netcd: {events: {hosts: [e1]}}\n" +
			"controlPlane: {standalone: true}",
		"- {name: e1, address: 10.0.0.31, roles: [etcd]}\netcd: {events: {hosts: [e1]}, metricsAddress: 0.0.0.0}\n" +
			"kubeProxy: {metricsAddress: 0.0.0.0}",
		"- {name: r1, address: 10.0.0.41, roles: [registry]}\nregistry: {users: [" + credentials + "]}\n" +
			"endpoint: {kind: keepalived, address: 10.0.0.10, keepalived: {statistics: {credentials: " +
			credentials + "}}}",
		"monitoring: {credentials: " + credentials + "}\naddons: {nodeLocalDNS: {enabled: true}}\n" +
			"timeSync: {mode: chrony}",
	} {
		in := declared(twoHosts(t, more+"\n"))
		in.Hosts = map[string]facts.Host{}
		for _, h := range in.Cluster.Hosts {
			in.Hosts[h.Name] = facts.Host{Firewall: "firewalld", SetClock: true}
		}
		for _, h := range in.Cluster.Hosts {
			for _, p := range in.All.Ports(in, h) {
				want[p.Open][strings.Replace(p.String(), "vrrp", "112", 1)] = true
			}
		}
		cases = append(cases, in)
	}
	for i, c := range cases[0].All {
		has := func(in component.Context) bool {
			return slices.ContainsFunc(in.Cluster.Hosts, func(h v1alpha1.Host) bool { return len(c.Ports(in, h)) > 0 })
		}
		if c.Ports != nil && !slices.ContainsFunc(cases, has) {
			t.Errorf("component %d declares ports but has none in these clusters: add a cluster that enables it", i)
		}
	}

	page, err := os.ReadFile("../../../docs/reference/ports.md")
	if err != nil {
		t.Fatal(err)
	}
	between, within, _ := strings.Cut(string(page), "## Within a host")
	for open, table := range map[bool]string{true: between, false: within} {
		var got []string
		for _, row := range regexp.MustCompile(`(?m)^\| (?:IP protocol )?(\d.*?) \|`).FindAllStringSubmatch(table, -1) {
			got = append(got, strings.Split(row[1], ", ")...)
		}
		slices.Sort(got)
		if declared := slices.Sorted(maps.Keys(want[open])); !slices.Equal(got, declared) {
			t.Errorf("for ports with open = %t, the page has\n%q\nand components declare\n%q", open, got, declared)
		}
	}
}
