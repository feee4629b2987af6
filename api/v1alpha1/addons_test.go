package v1alpha1

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// expectProblems checks that each text, appended to a small file, is valid if its message is empty, and otherwise has
// exactly one problem, with that message.
func expectProblems(t *testing.T, cases [][2]string) {
	t.Helper()
	for _, c := range cases {
		_, err := Parse("f", []byte(small+c[0]))
		got := fmt.Sprint(err)
		if (err == nil) != (c[1] == "") || !strings.Contains(got, c[1]) || strings.Contains(got, "\n") ||
			strings.Contains(got, "tiger") {
			t.Errorf("%.200s\ngot %s\nwant %q", c[0], got, c[1])
		}
	}
}

func mustParse(t *testing.T, more string) *Cluster {
	t.Helper()
	c, err := Parse("f", []byte(small+more))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestPool(t *testing.T) {
	l := ServiceLoadBalancer{Addresses: []string{"192.0.2.1", "192.0.2.5 - 192.0.3.9", "198.51.96.0/21",
		"FD00::1-fd00::f", "fd00:1::/116", "192.0.2.2/32"}}
	const want = "[192.0.2.1-192.0.2.1 192.0.2.5-192.0.3.9 198.51.96.0-198.51.103.255 fd00::1-fd00::f " +
		"fd00:1::-fd00:1::fff 192.0.2.2-192.0.2.2]"
	if got := fmt.Sprint(l.Pool()); got != want {
		t.Errorf("Pool() of %q = %s; want %s", l.Addresses, got, want)
	}
}

func TestAddonProblems(t *testing.T) {
	pool := func(list string) string { return "addons:\n  loadBalancer: {addresses: [" + list + "]}\n" }
	const ingress, registry = "addons: {ingress: {enabled: true}}\n",
		"registry: {address: r.example, port: 443, users: [{username: a, passwordFile: b}]}"
	one := pool("192.0.2.8/29")
	expectProblems(t, [][2]string{
		{pool("192.0.2.8/29, 192.0.2.16, 198.18.0.12-198.18.0.20"), ""},
		{pool("192.0.2.8/29, 192.0.2.15"),
			"f:9:44: addons.loadBalancer.addresses[1]: 192.0.2.15 overlaps with addons."},
		{pool("198.18.0.1-198.18.0.11"), "overlaps with the address of host m1 (198.18.0.11)"},
		{pool("10.0.0.0/8"), "overlaps with network.podRanges (10.244.0.0/16)"},
		{pool("10.96.255.255"), "network.serviceRanges"},
		{pool("127.0.0.2"), "special-purpose"},
		{pool("'::ffff:192.0.2.1'"), "special-purpose"},
		{one + "endpoint: {kind: keepalived, address: 192.0.2.9}", "endpoint.address (192.0.2.9)"},
		{pool("192.0.2.9/24"), "its network is 192.0.2.0/24"},
		{pool("192.0.2.9-192.0.2.8"), "ends before it starts"},
		{pool("192.0.2.9-20"), "is invalid; expected an address, a range such as"},
		{pool("'192.0.2.9-fd00::1'"), "mixes IPv4 and IPv6"},
		{pool("'fd00::1'"), "is IPv6, which Services do not use"},
		{pool("null"), "it is empty"},
		{pool(strings.Repeat("a,", 101)), "at most 100"},
		{one + "kubeProxy: false\nacceptRisks: [NoKubeProxy]", "kube-proxy is disabled"},
		{one + "kubeProxy: false\nnetwork: {plugin: none}", ""},
		{one + "network: {plugin: calico}", ""},
		{one + "kubeProxy: {mode: ipvs, config: {ipvs: {strictARP: false}}}", "every node would answer ARP"},
		{one + "etcd: {peerPort: 7946}", "port 7946 is used by addons.loadBalancer"},
		{one + "  ingress: {enabled: true, address: 192.0.2.15, replicas: 3}\napiServer: {port: 443}", ""},
		{one + "  ingress: {enabled: true, address: 192.0.2.16}", "192.0.2.16 is not in the pool"},
		{one + "  ingress: {enabled: true, address: web.example}", `"web.example" is invalid`},
		{one + "  ingress: {enabled: true, replicas: 0}", "1 to 100"},
		{one + "  ingress: {address: 192.0.2.9}", "expected enabled: true"},
		{one + "  ingress: {enabled: false, address: 192.0.2.9}", ""},
		{"addons: {ingress: {enabled: true, address: 192.0.2.9}}", "or no address"},
		{"addons: {ingress: {enabled: true, replicas: 2}}", "or no replicas"},
		{"addons: {ingress: {enabled: true, extraArgs: {--log.level: DEBUG}}}", "without leading dashes"},
		{"addons: {ingress: {enabled: true, extraArgs: {'entryPoints.a.http.tls.domains[0].main': a}}}", ""},
		{ingress + "apiServer: {port: 443}", "apiServer.port: port 443 is taken"},
		{"- {name: r, address: 198.18.0.12, roles: [worker, registry]}\n" + ingress + registry, "port 443"},
		{"- {name: r, address: 198.18.0.12, roles: [registry]}\n" + ingress + registry, ""},
		{"addons: {localStorage: {enabled: true, directory: /data/volumes}}", ""},
		{"addons: {localStorage: {directory: /data/volumes}}", "expected enabled: true"},
		{"addons: {localStorage: {enabled: true, directory: volumes}}", "absolute path"},
		{"addons: {localStorage: {enabled: true, directory: /data/my volumes}}", "a path of letters"},
		{"addons: {localStorage: {enabled: true, directory: /var/lib/kubelet/volumes}}", "overlaps with"},
	})
}

func TestIngressWithoutWorkersSparesAPIPort(t *testing.T) {
	file := strings.Replace(small, ", worker", "", 1) + "addons: {ingress: {enabled: true}}\napiServer: {port: 443}"
	if _, err := Parse("f", []byte(file)); !strings.Contains(fmt.Sprint(err), "port 443 is taken") {
		t.Errorf("Parse() of an ingress and an API server on port 443 = %v; want \"port 443 is taken\"", err)
	}
}

func TestAddonDefaults(t *testing.T) {
	const all = "addons: {localStorage: {enabled: true}, loadBalancer: {addresses: [192.0.2.1]}, " +
		"ingress: {enabled: true}}\n"
	for _, c := range [][2]string{
		{all, `"directory":"/opt/local-path-provisioner"`},
		{all, `"ingress":{"enabled":true,"replicas":1}`},
		{"- {name: 'w[1-3]', address: '198.18.1.[1-3]', roles: [worker]}\n" + all, `{"enabled":true,"replicas":2}`},
		{"addons: {ingress: {enabled: true}}", `"ingress":{"enabled":true}`},
		{all + "kubeProxy: {mode: ipvs}", `"config":{"ipvs":{"strictARP":true}}`},
		{all + "kubeProxy: {mode: ipvs, config: {ipvs: {scheduler: lc}}}", `{"scheduler":"lc","strictARP":true}`},
		{"manifests: [{name: a, path: b}]", `"path":"b","namespace":"default","timeout":"5m"`},
		{"charts: [{name: a, chart: b}]", `"chart":"b","namespace":"default","timeout":"5m"`},
	} {
		if got, err := json.Marshal(mustParse(t, c[0])); err != nil || !strings.Contains(string(got), c[1]) {
			t.Errorf("%s: got %s, %v; want %s", c[0], got, err, c[1])
		}
	}

	unused, err := json.Marshal(mustParse(t, "kubeProxy: {mode: ipvs}"))
	for _, field := range []string{"localStorage", "loadBalancer", "ingress", "manifests", "charts", "strictARP"} {
		if err != nil || strings.Contains(string(unused), field) {
			t.Errorf("a file that does not use %s gives %s, %v", field, unused, err)
		}
	}
}
