package facts

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// SysctlFilePath is the file in which Kubewright sets kernel parameters at boot.
const SysctlFilePath = "/etc/sysctl.d/zz-kubewright.conf"

// AutoconfiguredLink is an interface that the kernel configures from IPv6 router advertisements. Interfaces of
// systemd-networkd and NetworkManager never count, because those services process the advertisements themselves.
type AutoconfiguredLink struct {
	Name string `json:"name"`
	// ResetBy is the place of an ifupdown stanza that sets accept_ra to 1 whenever the interface comes up, such as
	// "/etc/network/interfaces:12". It is empty if there is none.
	ResetBy string `json:"resetBy,omitempty"`
}

// AcceptRA returns the name of the interface's accept_ra kernel parameter, in dot notation.
func (l AutoconfiguredLink) AcceptRA() string {
	return DottedSysctl("net/ipv6/conf/" + l.Name + "/accept_ra")
}

// IPv6Sources lists the addresses of an interface that the kernel may choose as the source of IPv6 connections.
type IPv6Sources struct {
	Stable []netip.Addr `json:"stable,omitempty"`
	// Temporary lists privacy addresses (RFC 8981), which change daily. The kernel prefers them to the stable ones.
	Temporary []netip.Addr `json:"temporary,omitempty"`
}

// InterfaceWith returns the interface that has an address, or the zero value if there is none.
func (h Host) InterfaceWith(a netip.Addr) Interface {
	return lists.First(h.Interfaces, func(i Interface) bool {
		return slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool { return p.Addr() == a.Unmap() })
	})
}
