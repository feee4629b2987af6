package facts

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// privateRanges holds the ranges of RFC 1918, 6598, 2544, 4193 and 5180, and the loopback and link-local ranges.
var privateRanges = lists.Map([]string{
	"10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16", "198.18.0.0/15",
	"::1/128", "2001:2::/48", "fc00::/7", "fe80::/10",
}, netip.MustParsePrefix)

// PrivateRanges returns the address ranges of both IP families that are for use within a site or a host.
func PrivateRanges() []netip.Prefix { return slices.Clone(privateRanges) }

// IsPublic reports whether an address is a unicast address outside PrivateRanges.
func IsPublic(a netip.Addr) bool {
	return a.IsGlobalUnicast() &&
		!slices.ContainsFunc(privateRanges, func(p netip.Prefix) bool { return p.Contains(a.Unmap()) })
}
