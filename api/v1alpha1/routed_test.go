package v1alpha1

import (
	"errors"
	"strings"
	"testing"
)

// TestRouted lists the expected prefix of each validation error for the routed plugin, in order. Valid settings have
// none.
func TestRouted(t *testing.T) {
	const at = "cluster.yaml:8:"
	for network, want := range map[string][]string{
		"{plugin: routed}": nil,
		"{plugin: routed, mtu: 9000, masquerade: false}":                                           nil,
		"{plugin: routed, masquerade: true}":                                                       nil,
		"{plugin: routed, masquerade: true, routed: {unmasqueraded: [10.0.0.0/8, 172.16.0.0/12]}}": nil,
		"{plugin: routed, routed: {unmasqueraded: [10.0.0.0/8]}}": {
			at +
				"51: network.routed.unmasqueraded: network.masquerade is false, so no traffic is masqueraded"},
		"{plugin: routed, masquerade: true, routed: {unmasqueraded: [10.0.0.1/8, 'fd00::/8', x]}}": {
			at + "70: network.routed.unmasqueraded[0]: 10.0.0.1/8 has host bits set; expected 10.0.0.0/8",
			at + "82: network.routed.unmasqueraded[1]: fd00::/8 is IPv6, but network.podRanges has no CIDR of that family",
			at + `94: network.routed.unmasqueraded[2]: "x" is not a CIDR`},
		"{routed: {unmasqueraded: [10.0.0.0/8]}}": {at +
			"19: network.routed: network.plugin is flannel; expected network.plugin routed"},
		"{plugin: routed, flannel: {port: 8472}}": {at +
			"36: network.flannel: network.plugin is routed; expected network.plugin flannel"},
		"{plugin: routes}": {at +
			`19: network.plugin: "routes" is invalid; expected flannel, calico, routed or none`},
		"{plugin: routed, nodeMask: 26}": {at +
			"37: network.nodeMask: a node's /26 has addresses for 61 Pods, but kubelet.maxPods is 110"},
	} {
		_, err := Parse("cluster.yaml", []byte(small+"network: "+network+"\n"))
		var said []string
		if invalid, ok := errors.AsType[InvalidError](err); ok {
			said = strings.Split(invalid.Error(), "\n")
		} else if err != nil {
			t.Fatal(err)
		}
		if len(said) != len(want) {
			t.Errorf("%s: got %q, want %q", network, said, want)
			continue
		}

		for i := range want {
			if !strings.HasPrefix(said[i], want[i]) {
				t.Errorf("%s: got\n%s\nwant prefix\n%s", network, said[i], want[i])
			}
		}
	}
}

// Routers have routes to Pods, so by default nothing is masqueraded.
func TestRoutedMasquerade(t *testing.T) {
	for network, want := range map[string]bool{"{}": true, "{plugin: none}": true, "{plugin: routed}": false,
		"{plugin: routed, masquerade: true}": true} {
		c, err := Parse("cluster.yaml", []byte(small+"network: "+network+"\n"))
		if err != nil {
			t.Fatal(err)
		}
		if *c.Network.Masquerade != want {
			t.Errorf("%s: masquerade is %t", network, !want)
		}
	}
}
