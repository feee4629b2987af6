package v1alpha1

import (
	"fmt"
	"net/netip"
	"slices"
)

// maxAliasNames is the maximum number of names in all host aliases. It keeps /etc/hosts far below the 1 MiB that
// Kubewright can edit.
const maxAliasNames = 1000

// HostAlias is a line in /etc/hosts.
type HostAlias struct {
	// IP is the IPv4 or IPv6 address that the names resolve to.
	IP string `json:"ip"`
	// Hostnames are lowercase DNS names, such as registry.example.com.
	Hostnames []string `json:"hostnames"`
}

// checkHostAliases rejects aliases that are malformed, or that would redirect a name that the cluster depends on.
func (v *validation) checkHostAliases(c *Cluster) {
	const field = "hostPreparation.hostAliases"
	aliases := c.HostPreparation.HostAliases
	nameCount := 0
	for _, alias := range aliases {
		nameCount += len(alias.Hostnames)
	}

	if nameCount > maxAliasNames {
		v.reject(field, fmt.Sprintf("at most %d", maxAliasNames), "it has %d names", nameCount)
		return
	}

	for i, alias := range aliases {
		at := fmt.Sprintf("%s[%d]", field, i)
		ip, err := netip.ParseAddr(alias.IP)
		validIP := err == nil && ip.Zone() == ""
		if !validIP {
			v.wrongOrMissing(at+".ip", alias.IP, "an IP address")
		}
		if len(alias.Hostnames) == 0 {
			v.wrongOrMissing(at+".hostnames", "", "at least one name, such as [registry.example.com]")
		}

		for j, name := range alias.Hostnames {
			at := fmt.Sprintf("%s.hostnames[%d]", at, j)
			_, nameErr := netip.ParseAddr(name)
			isIPAddress := nameErr == nil
			hasThisName := func(h Host) bool { return h.Name == name }
			switch {
			case len(name) > 253 || !dnsName().MatchString(name) || isIPAddress:
				v.wrongOrMissing(at, name, "a lowercase DNS name, such as registry.example.com")
			case name == "localhost":
				v.reject(at, "another name", "localhost must resolve to the loopback address")
			case name == c.Endpoint.Name:
				v.reject(at, "another name", "%s is endpoint.name, whose address Kubewright manages", name)
			case validIP && slices.ContainsFunc(v.hosts, hasThisName) && v.hostAt(ip) != name:
				v.reject(at, "an ip from that host's address or internalAddresses",
					"%s is a host of the cluster, and %s is not its address", name, alias.IP)
			}
		}
	}
}
