package firewall

import (
	"net/netip"
	"strings"
	"testing"
)

func podTraffic() DropRulesReport {
	return DropRulesReport{Ranges: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}, Ports: []int{8472}}
}

func TestBlockingRules(t *testing.T) {
	const forward, input = "type filter hook forward priority filter + 10; policy accept;\n",
		"type filter hook input priority filter; policy drop;\n"
	const closed = "type filter hook forward priority filter; policy drop;\n"
	for chain, want := range map[string]string{
		forward + `ip saddr 10.244.0.0/16 oifname "flannel.1" drop`:   `oifname "flannel.1" drop`,
		forward + "ip daddr 10.244.1.7 counter reject with icmp x":    "reject with icmp x",
		forward + `counter drop comment "accept nothing"`:             "counter drop",
		input + "meta l4proto udp udp dport 8472 counter drop":        "8472 counter drop",
		closed + "ct state established,related accept":                "policy drop",
		closed + "ip saddr 10.244.0.0/16 accept":                      "",
		forward + "jump zones\nreject with icmpx admin-prohibited":    "",
		forward + "ct state invalid drop":                             "",
		forward + "ip saddr != 10.244.0.0/16 drop":                    "",
		forward + "ip saddr 10.244.0.0/16 ip daddr 192.0.2.1 drop":    "",
		forward + "ip saddr 10.244.0.0/16 tcp dport 25 drop":          "",
		forward + `iifname "docker0" drop`:                            "",
		forward + `ip saddr 10.244.0.0/16 log prefix "drop " counter`: "",
		input + "udp dport 53 drop\ndrop":                             "",
	} {
		got := strings.Join(podTraffic().blockingRules("table inet t {\n\tchain c {\n"+chain+"\n\t}\n}\n"), "\n")
		if (got == "") != (want == "") || !strings.HasSuffix(got, want) {
			t.Errorf("for %q, got %q, want %q", chain, got, want)
		}
	}
}

func FuzzBlockingRules(f *testing.F) {
	f.Add("chain c {\ntype filter hook forward priority 0; policy drop;\nip saddr 10.244.0.1 drop\n}")
	f.Fuzz(func(t *testing.T, table string) {
		for _, rule := range podTraffic().blockingRules(table) {
			if !strings.HasPrefix(rule, "chain ") {
				t.Errorf("%q gives %q", table, rule)
			}
		}
	})
}
