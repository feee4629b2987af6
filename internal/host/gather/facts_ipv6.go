package gather

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// autoconfiguredLinks returns the interfaces that depend on the kernel's processing of router advertisements, sorted
// by name. An interface that Kubewright's sysctl file already names stays in the list even if its routes have expired.
// Otherwise a run during a router outage would make the host ignore advertisements permanently.
func (g *gatherer) autoconfiguredLinks(links []netlink.Link, addresses []netlink.Addr,
	routes []netlink.Route) []facts.AutoconfiguredLink {
	learned := map[int]bool{} // interfaces with an advertised route or address, by index
	for _, r := range routes {
		if r.Protocol == unix.RTPROT_RA {
			learned[r.LinkIndex] = true
		}
	}

	for _, a := range addresses {
		// Unlike a static address, an autoconfigured one has a lifetime.
		if ip := prefixOf(a.IPNet).Addr(); ip.Is6() && ip.IsGlobalUnicast() && a.Flags&unix.IFA_F_PERMANENT == 0 {
			learned[a.LinkIndex] = true
		}
	}

	managed := parseSysctls(g.configText(facts.SysctlFilePath))
	var list []facts.AutoconfiguredLink
	for _, l := range links {
		link := facts.AutoconfiguredLink{Name: l.Attrs().Name}
		acceptRA := link.AcceptRA()
		alreadyManaged := slices.ContainsFunc(managed, func(s facts.Setting) bool {
			return s.Name == acceptRA && s.Value == "2"
		})
		usesAdvertisements := alreadyManaged || learned[l.Attrs().Index]
		if !usesAdvertisements || clusterLinks.MatchString(link.Name) {
			continue
		}
		// With 1, the kernel accepts advertisements unless forwarding is on; with 2, it always does.
		if value, _ := g.env.Kernel.Sysctl(acceptRA); value == "1" || value == "2" { // unreadable if the link is gone
			link.ResetBy = g.ifupdownReset(link.Name)
			list = append(list, link)
		}
	}
	slices.SortFunc(list, func(a, b facts.AutoconfiguredLink) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// ifupdownReset returns the file and line of the stanza that sets accept_ra to 1 on an interface, or "". It reads only
// the default locations, and does not follow "source" lines.
func (g *gatherer) ifupdownReset(link string) string {
	const dir = "/etc/network/interfaces.d"
	paths := []string{"/etc/network/interfaces"}
	names, _ := g.env.Files.List(dir) // most hosts have no ifupdown
	for _, name := range names {
		paths = append(paths, path.Join(dir, name))
	}
	for _, file := range paths {
		if line := resettingStanza(g.configText(file), link); line > 0 {
			return fmt.Sprintf("%s:%d", file, line)
		}
	}
	return ""
}

// resettingStanza searches an interfaces(5) file for the link's inet6 stanza that sets accept_ra to 1, explicitly or as
// the default of the dhcp method. It returns the number of the stanza's first line, or 0 if there is no such stanza.
func resettingStanza(text, link string) int {
	stanzaLine := 0 // the start of the current stanza, or 0 if that belongs to another interface or family
	resets := false // whether the current stanza sets accept_ra to 1, as far as it has been read
	for i, line := range strings.Split(text, "\n") {
		switch words := strings.Fields(line); {
		case len(words) < 2: // neither a stanza nor an option with a value
		case words[0] == "iface" && resets: // the resetting stanza ends here
			return stanzaLine
		case words[0] == "iface" && len(words) >= 4 && words[1] == link && words[2] == "inet6":
			stanzaLine = i + 1
			resets = words[3] == "dhcp"
		case words[0] == "iface":
			stanzaLine = 0
		case stanzaLine > 0 && (words[0] == "accept_ra" || words[0] == "accept-ra"):
			resets = words[1] == "1"
		}
	}

	if !resets {
		return 0
	}
	return stanzaLine
}

// ipv6Sources returns the IPv6 addresses of an interface among which the kernel chooses the source of a connection
// (RFC 6724). It avoids deprecated addresses, and uses temporary ones only if use_tempaddr is at least 2.
func (g *gatherer) ipv6Sources(link netlink.Link, addresses []netlink.Addr) (sources facts.IPv6Sources) {
	for _, a := range addresses {
		ip := prefixOf(a.IPNet).Addr()
		switch {
		case a.LinkIndex != link.Attrs().Index, !ip.Is6(), !ip.IsGlobalUnicast(): // not a candidate
		case a.Flags&(unix.IFA_F_DEPRECATED|unix.IFA_F_DADFAILED) != 0: // deprecated, or a duplicate
		case a.Flags&unix.IFA_F_TEMPORARY == 0:
			sources.Stable = append(sources.Stable, ip)
		case g.prefersTemporary(link.Attrs().Name):
			sources.Temporary = append(sources.Temporary, ip)
		}
	}
	return sources
}

func (g *gatherer) prefersTemporary(link string) bool {
	value, _ := g.env.Kernel.Sysctl(facts.DottedSysctl("net/ipv6/conf/" + link + "/use_tempaddr"))
	level, _ := strconv.Atoi(value) // 0 if the link is gone
	return level >= 2
}

// ipv6 fills in how the kernel configures and uses the IPv6 addresses of the host's interfaces.
func (g *gatherer) ipv6(f *facts.Host, links []netlink.Link, addresses []netlink.Addr, routes []netlink.Route) {
	f.Autoconfigured = g.autoconfiguredLinks(links, addresses, routes)
	for _, l := range links {
		named := func(i facts.Interface) bool { return i.Name == l.Attrs().Name }
		if i := slices.IndexFunc(f.Interfaces, named); i >= 0 {
			f.Interfaces[i].IPv6Sources = g.ipv6Sources(l, addresses)
		}
	}
}
