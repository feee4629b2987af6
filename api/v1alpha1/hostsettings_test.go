package v1alpha1

import (
	"errors"
	"strings"
	"testing"
)

func TestOptionalHostSettings(t *testing.T) {
	const base = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: cp1, address: 192.0.2.11, roles: [control-plane]}
- {name: w1, address: 192.0.2.21, internalAddresses: [198.51.100.21], roles: [worker]}
`
	alias := func(entry string) string { return "hostPreparation: {hostAliases: [" + entry + "]}" }
	names := func(list string) string { return alias("{ip: 192.0.2.50, hostnames: [" + list + "]}") }

	ulimits := func(fields string) string { return "hostPreparation: {ulimits: {" + fields + "}}" }
	for _, c := range []struct{ more, says string }{
		{names("registry.example.com, registry"), ""},
		{alias(`{ip: "2001:db8::1", hostnames: [a]}, {ip: 192.0.2.1, hostnames: [a]}`), ""},
		{alias("{ip: 192.0.2.11, hostnames: [cp1]}, {ip: 198.51.100.21, hostnames: [w1]}"), ""},
		{names(strings.Repeat("a,", 1000)), ""},
		{names(strings.Repeat("a,", 1001)), "it has 1001 names; expected at most 1000"},
		{alias("{hostnames: [w1]}"), "hostAliases[0].ip: it is missing"},
		{alias("{ip: example.com, hostnames: [a]}"), "expected an IP address"},
		{alias(`{ip: "fe80::1%a b", hostnames: [a]}`), "expected an IP address"},
		{alias("{ip: 192.0.2.50}"), "hostAliases[0].hostnames: it is missing"},
		{names(""), "hostAliases[0].hostnames: it is empty"},
		{names(`""`), "hostnames[0]: it is empty"},
		{names(`"a b"`), "expected a lowercase DNS name"},
		{names(`"a\n# END kubewright cluster"`), "expected a lowercase DNS name"},
		{names(`"{{fqdn}}"`), "expected a lowercase DNS name"}, // cloud-init's template would expand it
		{names("192.0.2.51"), "expected a lowercase DNS name"},
		{names(strings.Repeat("a.", 127) + "a"), "expected a lowercase DNS name"},
		{names("localhost"), "localhost must resolve to the loopback address"},
		{names("api.prod.internal"), "api.prod.internal is endpoint.name"},
		{names("w1"), "w1 is a host of the cluster, and 192.0.2.50 is not its address"},

		{ulimits("softOpenFiles: 1048576, nproc: 4096, memlock: 64Ki, core: 0"), ""},
		{ulimits("memlock: unlimited, core: 999999Gi"), ""},
		{ulimits("softOpenFiles: 1023"), "expected 1024 to"},
		{ulimits("softOpenFiles: 1048577"), "expected at most 1048576, the value of hostPreparation.openFiles"},
		{"hostPreparation: {openFiles: 2048, ulimits: {softOpenFiles: 4096}}", "expected at most 2048"},
		{ulimits("nproc: 0"), "expected 4096 to 4194304"},
		{ulimits("memlock: 0"), "expected at least 64Ki"},
		{ulimits("memlock: 65536"), "a size in Ki, Mi or Gi"},
		{ulimits("core: 1000000Gi"), "with up to 6 digits"},
		{ulimits(`core: "0\nUser=nobody"`), "a size in Ki, Mi or Gi"},

		{"addons: {coreDNS: {replicas: 3, nodesPerReplica: 16}}", ""},
		{"addons: {coreDNS: {nodesPerReplica: 0}}", "expected 1 to 5000"},
	} {
		_, err := Parse("cluster.yaml", []byte(base+c.more+"\n"))
		var invalid InvalidError
		if (c.says == "" && err != nil) || (c.says != "" &&
			(!errors.As(err, &invalid) || len(invalid.Problems) != 1 || !strings.Contains(err.Error(), c.says))) {
			t.Errorf("%.100s: got %v; want %q", c.more, err, c.says)
		}
	}
}
