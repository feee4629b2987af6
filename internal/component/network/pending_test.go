package network

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// Each case changes the cluster file of a node that runs with the default settings.
func TestChangedSettingsAreAppliedOrAnnounced(t *testing.T) {
	type state = facts.PodNetwork
	parts := func(list ...facts.NetworkPart) func(*state) { return func(s *state) { s.Parts = list } }
	lowered := func(s *state) {
		s.Tunnels[0].MTU = 1300
		s.Tunnels = append(s.Tunnels, facts.Tunnel{Name: "flannel-v6.1", Port: 8472, MTU: 1300, ParentMTU: 1450})
	}

	wireGuard := func(s *state) {
		s.Tunnels = nil
		s.Pods[0].MTU = 1370
		s.Parts = append(s.Parts, facts.WireGuardGuard)
	}

	calico := func(s *state) {
		s.Tunnels = nil
		s.CalicoMTU = 1400
		s.Parts = []facts.NetworkPart{facts.CalicoVXLANRoutes}
	}

	for _, c := range []struct {
		file   string
		change func(*state)
		want   string
	}{
		{"", nil, ""},
		{"", parts(facts.FlannelIPTables), ""},
		{"network: {mtu: 1300}", nil, "{flannel.1 1300}, network.mtu NeedsNewPods"},
		{"network: {mtu: 9000}", nil, "network.mtu NeedsNewPods"},
		{"network: {" + both + "}", lowered, "{flannel.1 1400}, {flannel-v6.1 1380}, network.mtu NeedsNewPods"},
		{"network: {nodeMask: 23}", nil, "network.nodeMask NeedsNewNode"},
		{"network: {masquerade: false}", nil, "network.masquerade NeedsReboot"},
		{"network: {policy: true}", nil, ""},
		{"network: {policy: true, calico: {typha: 1}}", nil, "network.policy NeedsReboot"},
		{"network: {flannel: {port: 4789}}", nil, "network.flannel.port interrupts"},
		{"network: {flannel: {backend: host-gw}}", nil,
			"network.flannel.backend NeedsReboot, network.mtu NeedsNewPods"},
		{"", wireGuard, ""},
		{"network: {mtu: 1300}", wireGuard, "network.mtu NeedsNewPods"},
		{"network: {plugin: routed, mtu: 1400}", nil, "network.plugin NeedsReboot"},
		{"network: {plugin: none}", lowered, ""},
		{"network: {plugin: none}", parts(facts.OwnFlannel), "network.plugin NeedsReboot"},
		{"network: {plugin: none}", func(s *state) { s.Ranges = nil }, "network.plugin NeedsReboot"},
		{"", func(s *state) { s.Pods[0].MTU = 0 }, ""},
		{"patches: [{target: {kind: DaemonSet, name: kube-flannel-ds}, jsonPatch: [{op: add, " +
			"path: /spec/template/spec/containers/0/args/-, value: --iface=eth1}]}]",
			func(s *state) { s.Pods[0].MTU = 8950 }, ""},
		{"network: {plugin: calico}", calico, ""},
		{"network: {plugin: calico, mtu: 1300}", calico, "network.mtu NeedsNewPods"},
		{"network: {plugin: calico, calico: {encapsulation: none}}", calico,
			"network.calico.encapsulation NeedsReboot"},
		{"kubeProxy: {mode: iptables}", nil, "kubeProxy.mode interrupts"},
		{"kubeProxy: {mode: nftables}", parts(facts.ProxyNFTables, facts.FlannelIPTables),
			"kubeProxy.mode NeedsReboot"},
		{"kubeProxy: {disabled: true}", nil, "kubeProxy.disabled NeedsReboot"},
		{"kubeProxy: {disabled: true}", parts(facts.ProxyNFTables, facts.ProxyPod), ""},
		{"addons: {nodeLocalDNS: {enabled: true}}", nil, "addons.nodeLocalDNS NeedsNewPods"},
	} {
		in := input(t, c.file+"\n")
		h := in.Cluster.Hosts[0]
		f := in.Hosts["cp1"]
		f.PodNetwork = state{Ranges: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/24")},
			Tunnels: []facts.Tunnel{{Name: "flannel.1", Port: 8472, MTU: 1400, ParentMTU: 1450}},
			Pods:    []facts.PodGroup{{MTU: 1400, NameServer: "10.96.0.10"}},
			Parts:   []facts.NetworkPart{facts.PodBridge, facts.FlannelMasquerades, facts.ProxyNFTables}}
		if c.change != nil {
			c.change(&f.PodNetwork)
		}

		in.Hosts[h.Name] = f
		var list []string
		for _, r := range configuration(in, pluginOf(in.Cluster), h).Resources {
			if mtu, ok := r.(kernel.LinkMTU); ok {
				list = append(list, fmt.Sprint(mtu))
			}
		}

		for _, p := range Pending(in, h) {
			list = append(list, p.Field+" "+string(p.Needs))
		}

		for _, warning := range interruptions(in) {
			list = append(list, warning.Subject+" interrupts")
		}
		if got := strings.Join(list, ", "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.file, got, c.want)
		}
	}
}
