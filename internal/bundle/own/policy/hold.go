package policy

import (
	"fmt"
	"net/netip"
	"strings"

	"sigs.k8s.io/knftables"
)

// bridge is the interface that connects the Pods of a node.
const bridge = "cni0"

// holdRules returns the commands that block new connections from and to the addresses on the bridge, except for the
// known ones. kube-router filters only the Pods that it knows, so a new Pod would otherwise be unprotected at first.
// The rules also stop traffic that would evade policies: that with a made-up source address, between link-local
// addresses, or to a broadcast address.
//
// The node itself reaches every Pod, as Kubernetes requires.
func holdRules(f knftables.Family, known []netip.Addr) string {
	var script strings.Builder
	line := func(kind, format string, args ...any) {
		fmt.Fprintf(&script, "add %s %s %s %s\n", kind, f, tableName, fmt.Sprintf(format, args...))
	}

	addressType := "ipv4_addr"
	if f == knftables.IPv6Family {
		addressType = "ipv6_addr"
	}
	line("set", "known { type %s; }", addressType)
	for _, address := range known {
		if familyOf(address) == f {
			line("element", "known { %s }", address)
		}
	}

	line("chain", "hold")
	line("rule", "hold ct state established,related accept")
	if f == knftables.IPv6Family {
		line("rule", "hold icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, mld-listener-query, "+
			"mld-listener-report, mld2-listener-report } accept")
	}
	line("rule", `hold counter drop comment "unknown address on %s"`, bridge)

	fromUnknown := fmt.Sprintf("iifname %q %s saddr != @known goto hold", bridge, f)
	toUnknown := fmt.Sprintf("oifname %q %s daddr != @known fib saddr type != local goto hold", bridge, f)
	for _, hook := range []struct {
		name  string
		rules []string
	}{
		{"forward", []string{fromUnknown, toUnknown}},
		{"input", []string{fromUnknown}},
		{"output", []string{toUnknown}}, // IPVS forwards through this hook
	} {
		line("chain", "hold_%s { type filter hook %[1]s priority -1; }", hook.name)
		for _, rule := range hook.rules {
			line("rule", "hold_%s %s", hook.name, rule)
		}
	}
	return script.String()
}

// bootRules returns the script that blocks all Pods from boot until the enforcer runs. It fails if the tables exist,
// so it cannot replace the enforcer's rules.
func bootRules(families []knftables.Family) string {
	script := "# Written by kubewright-policy. Blocks Pod traffic after a boot, until NetworkPolicies are enforced.\n"
	for _, f := range families {
		script += fmt.Sprintf("create table %s %s\n", f, tableName) + holdRules(f, nil)
	}
	return script
}

func familyOf(address netip.Addr) knftables.Family {
	if address.Is4() {
		return knftables.IPv4Family
	}
	return knftables.IPv6Family
}
