package facts

import (
	"net/netip"
	"slices"
)

const (
	// ResolvedConf lists the upstream servers of systemd-resolved.
	ResolvedConf = "/run/systemd/resolve/resolv.conf"
	// PodsResolvConf is the file that the kubelet uses if the host's own resolv.conf is unsuitable for Pods.
	PodsResolvConf = "/var/lib/kubewright/resolv.conf"
	// WildcardMark starts the line in PodsResolvConf that records DNS.Wildcards.
	WildcardMark = "#wildcards"
)

// DNS is the resolver configuration that Pods would inherit from a host: ResolvedConf if systemd-resolved runs, and
// /etc/resolv.conf otherwise.
type DNS struct {
	Servers []string `json:"servers,omitempty"`
	Search  []string `json:"search,omitempty"`
	Options []string `json:"options,omitempty"`
	// Forwarders lists the upstream servers of a resolver on loopback, as far as its configuration shows them.
	Forwarders []string `json:"forwarders,omitempty"`
	// Wildcards lists the search domains in which every name resolves.
	Wildcards []string `json:"wildcards,omitempty"`
	// LeavesOut reports whether PodsResolvConf already omits a wildcard domain.
	LeavesOut bool `json:"leavesOut,omitempty"`
}

// Loops reports whether a server is on loopback, in which case a Pod would query itself.
func (d DNS) Loops() bool { return slices.ContainsFunc(d.Servers, onLoopback) }

// Reachable returns the servers and forwarders that a Pod can query.
func (d DNS) Reachable() []string {
	var list []string
	for _, s := range slices.Concat(d.Servers, d.Forwarders) {
		if a, err := netip.ParseAddr(s); err == nil && a.Zone() == "" && !onLoopback(s) && !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// NeedsPodsResolvConf reports whether Pods get PodsResolvConf instead of the host's configuration.
func (d DNS) NeedsPodsResolvConf() bool { return len(d.Wildcards) > 0 || len(d.Forwarders) > 0 }

func onLoopback(server string) bool {
	a, err := netip.ParseAddr(server)
	return err == nil && (a.IsLoopback() || a.IsUnspecified())
}
