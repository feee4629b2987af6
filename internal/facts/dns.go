package facts

import (
	"net/netip"
	"slices"
)

const (
	// ResolvedConf names the servers that systemd-resolved asks.
	ResolvedConf = "/run/systemd/resolve/resolv.conf"
	// PodsResolvConf is what the kubelet reads where the host's own file is unfit for Pods.
	PodsResolvConf = "/var/lib/kubewright/resolv.conf"
	// WildcardMark begins the line of it that remembers DNS.Wildcards.
	WildcardMark = "#wildcards"
)

// DNS is what Pods would inherit from a host: ResolvedConf where systemd-resolved runs, or else /etc/resolv.conf.
type DNS struct {
	Servers []string `json:"servers,omitempty"`
	Search  []string `json:"search,omitempty"`
	Options []string `json:"options,omitempty"`
	// Forwarders are the servers that a resolver on loopback asks, as far as its configuration tells.
	Forwarders []string `json:"forwarders,omitempty"`
	// Wildcards are the search domains in which every name has an address.
	Wildcards []string `json:"wildcards,omitempty"`
	// LeavesOut says that PodsResolvConf leaves such a domain out already.
	LeavesOut bool `json:"leavesOut,omitempty"`
}

// Loops says that a Pod would ask itself.
func (d DNS) Loops() bool { return slices.ContainsFunc(d.Servers, onLoopback) }

// Reachable are the servers that a Pod can ask.
func (d DNS) Reachable() []string {
	var list []string
	for _, s := range slices.Concat(d.Servers, d.Forwarders) {
		if a, err := netip.ParseAddr(s); err == nil && a.Zone() == "" && !onLoopback(s) && !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// Corrected says that Pods get PodsResolvConf instead.
func (d DNS) Corrected() bool { return len(d.Wildcards) > 0 || len(d.Forwarders) > 0 }

func onLoopback(server string) bool {
	a, err := netip.ParseAddr(server)
	return err == nil && (a.IsLoopback() || a.IsUnspecified())
}
