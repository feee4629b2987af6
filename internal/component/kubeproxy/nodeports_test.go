package kubeproxy

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

func withPublicAddress() facts.Host {
	return facts.Host{LoadModules: true, Addresses: []netip.Addr{netip.MustParseAddr("203.0.113.7")}}
}

func TestNodePortAddressesFollowTheSettings(t *testing.T) {
	h := v1alpha1.Host{InternalAddresses: []string{"10.0.0.11", "fd00::11"}}
	for _, c := range []struct {
		setting string
		ipv6    bool
		want    string
	}{
		{"", false, "[10.0.0.11]"},
		{"primary", false, "[10.0.0.11]"},
		{"primary", true, "[fd00::11]"},
		{"0.0.0.0/0", false, "[10.0.0.11]"},
		{"203.0.113.0/24", false, "[203.0.113.7]"},
		{"203.0.113.0/24", true, "[fd00::11]"},
		{"10.0.0.0/8 10.0.0.0/24 203.0.113.0/24", false, "[10.0.0.11 203.0.113.7]"},
		{"192.0.2.0/24", false, "[]"},
	} {
		settings := testpod.ProxySettings{NodePortAddresses: strings.Fields(c.setting)}
		if got := fmt.Sprint(NodePortAddresses(settings, h, withPublicAddress(), c.ipv6)); got != c.want {
			t.Errorf("NodePortAddresses(%q, IPv6: %t) = %s, want %s", c.setting, c.ipv6, got, c.want)
		}
	}
}

func TestPlanWarnsIfNodePortsCloseOnAllNodes(t *testing.T) {
	for setting, want := range map[string]bool{
		"config: {nodePortAddresses: [192.0.2.0/24]}":               true,
		`config: {nodePortAddresses: [192.0.2.0/24, "fd00::/64"]}`:  true,
		"config: {nodePortAddresses: [192.0.2.0/24, 10.0.0.22/32]}": false,
		"config: {nodePortAddresses: [203.0.113.0/24]}":             false,
		`config: {nodePortAddresses: ["2001:db8::/64"]}`:            false,
		"config: {nodePortAddresses: [primary]}":                    false,
		"mode: iptables":                                            false,
	} {
		_, findings := Steps(input(t, "kubeProxy: {"+setting+"}\n", withPublicAddress()))
		warns := len(findings) == 1 && findings[0].Severity == plan.Risky &&
			strings.Contains(findings[0].Message, "NodePorts are closed")
		if warns != want || (!want && len(findings) > 0) {
			t.Errorf("%s: got the findings %v; want a warning: %t", setting, findings, want)
		}
	}
}
