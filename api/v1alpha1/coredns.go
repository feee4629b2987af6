package v1alpha1

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// DNSZone is a domain for which CoreDNS has a separate server block.
type DNSZone struct {
	// Name of the domain, such as corp.example.com. It must not overlap network.dnsDomain.
	Name string `json:"name"`
	// Upstream lists the domain's name servers as IP addresses, each with an optional port.
	Upstream []string `json:"upstream,omitempty"`
	// ExtraLines holds Corefile lines for this server block, such as a hosts plugin.
	ExtraLines string `json:"extraLines,omitempty"`
}

const (
	// maxUpstreams is the maximum number of servers in CoreDNS's forward plugin.
	maxUpstreams = 15
	// These limits keep the Corefile within the 1 MiB of a ConfigMap.
	maxZones, maxExtraBytes = 50, 16 << 10
)

// DNSServiceAddresses returns the address of the Service kube-dns in each Service CIDR. As with kubeadm, it is the
// tenth, unless the CIDR contains addons.coreDNS.serviceAddress.
func (c *Cluster) DNSServiceAddresses() (addresses []netip.Addr) {
	configured, _ := netip.ParseAddr(c.Addons.CoreDNS.ServiceAddress) // no CIDR contains the zero value
	for _, r := range c.Network.ServiceRanges {
		p, err := netip.ParsePrefix(r)
		if err != nil {
			continue
		}
		if p.Contains(configured) {
			addresses = append(addresses, configured)
			continue
		}

		a := p.Masked().Addr()
		for range 10 {
			a = a.Next()
		}
		addresses = append(addresses, a)
	}
	return addresses
}

func (v *validation) checkDNSServiceAddress(field, text string, serviceRanges []string) {
	a, _ := netip.ParseAddr(text)
	assignable := func(r string) bool {
		p, _ := netip.ParsePrefix(r)
		return p.Contains(a) && p.Contains(a.Prev().Prev()) && p.Contains(a.Next())
	}
	if text != "" && !v.faulty["network.serviceRanges"] && !slices.ContainsFunc(serviceRanges, assignable) {
		v.reject(field, "an address in "+strings.Join(serviceRanges, " or ")+", other than the first two and the last",
			"%q cannot be assigned to the Service", text)
	}
}

// checkCoreDNS validates addons.coreDNS: the Service address, the upstream servers, and the additions to the default
// Corefile.
func (v *validation) checkCoreDNS(c *Cluster) {
	const field = "addons.coreDNS"
	dns := c.Addons.CoreDNS
	v.checkDNSServiceAddress(field+".serviceAddress", dns.ServiceAddress, c.Network.ServiceRanges)
	if dns.Corefile != "" && len(dns.Upstream) > 0 {
		v.reject(field+".upstream", "either corefile or upstream, not both",
			"a custom Corefile sets its own upstream servers")
	}
	if dns.Corefile != "" && (dns.ExtraLines != "" || len(dns.Zones) > 0) {
		v.reject(field+".corefile", "those lines in your Corefile",
			"extraLines and zones extend only the default Corefile")
	}

	v.checkUpstreams(field+".upstream", dns.Upstream, netip.ParseAddr)
	v.checkExtraLines(field+".extraLines", dns.ExtraLines)
	if !v.checkCount(field+".zones", len(dns.Zones), maxZones) {
		return
	}

	clusterDomain := cmp.Or(c.Network.DNSDomain, "cluster.local")
	listed := map[string]bool{}
	for i, zone := range dns.Zones {
		at := fmt.Sprintf("%s.zones[%d]", field, i)
		switch {
		case len(zone.Name) > 253 || !dnsName().MatchString(zone.Name):
			v.wrongOrMissing(at+".name", zone.Name, "a domain without a final dot, such as corp.example.com")
		case listed[zone.Name]:
			v.reject(at+".name", "one entry for each domain", "%s is listed twice", zone.Name)
		case strings.HasSuffix("."+clusterDomain, "."+zone.Name) || strings.HasSuffix(zone.Name, "."+clusterDomain):
			// The zone is the cluster domain, one of its parents, or one of its subdomains.
			v.reject(at+".name", "another domain, or a forward line in "+field+".extraLines",
				"%s would receive the queries for Services in %s", zone.Name, clusterDomain)
		case len(zone.Upstream) == 0 && strings.TrimSpace(zone.ExtraLines) == "":
			v.reject(at, "upstream or extraLines", "the zone cannot answer any query")
		}

		listed[zone.Name] = true
		v.checkUpstreams(at+".upstream", zone.Upstream, serverAddress)
		v.checkExtraLines(at+".extraLines", zone.ExtraLines)
	}
}

// serverAddress parses an IP address with an optional port.
func serverAddress(server string) (netip.Addr, error) {
	if a, err := netip.ParseAddrPort(server); err == nil && a.Port() != 0 {
		return a.Addr(), nil
	}
	return netip.ParseAddr(server)
}

// checkUpstreams validates the name servers to which CoreDNS forwards queries. parse determines whether a server may
// have a port.
func (v *validation) checkUpstreams(field string, servers []string, parse func(string) (netip.Addr, error)) {
	if len(servers) > maxUpstreams {
		v.reject(field, fmt.Sprintf("at most %d", maxUpstreams), "it has %d addresses", len(servers))
	}

	for i, s := range servers {
		ip, err := parse(s)
		switch at := fmt.Sprintf("%s[%d]", field, i); {
		case s == "":
			v.wrongOrMissing(at, s, "an IP address")
		case err != nil || ip.Zone() != "" || ip.IsUnspecified() || ip.IsMulticast():
			v.reject(at, "an IP address", "%q is invalid", s)
		case ip.IsLoopback():
			v.reject(at, "an address that Pods can reach",
				"%s is a loopback address, which would refer to the CoreDNS Pod itself", s)
		}
	}
}

// checkNoCacheLoop rejects upstream servers that have the address of the DNS cache.
func (v *validation) checkNoCacheLoop(dns CoreDNS, cache netip.Addr) {
	check := func(field string, servers []string) {
		for i, s := range servers {
			if a, err := serverAddress(s); err == nil && a == cache {
				v.reject(fmt.Sprintf("%s.upstream[%d]", field, i), "a name server outside of the cluster",
					"%s is the DNS cache, which forwards to CoreDNS and would create a loop", a)
			}
		}
	}
	check("addons.coreDNS", dns.Upstream)
	for i, z := range dns.Zones {
		check(fmt.Sprintf("addons.coreDNS.zones[%d]", i), z.Upstream)
	}
}

// corefileToken matches a quoted string, a comment or a word.
var corefileToken = lazyRegexp(`"(\\.|[^"\\])*"|#.*|[^\s#]+`)

// checkExtraLines checks that Corefile lines stay inside their server block.
func (v *validation) checkExtraLines(field, lines string) {
	if len(lines) > maxExtraBytes {
		v.reject(field, fmt.Sprintf("at most %d", maxExtraBytes), "it has %d bytes", len(lines))
		return
	}

	depth := 0
	for _, token := range corefileToken().FindAllString(lines, -1) {
		// A negative depth means that the lines have closed the server block. A later { must not hide that.
		if token == "{" && depth >= 0 {
			depth++
		} else if token == "}" {
			depth--
		}
	}

	if depth != 0 {
		v.reject(field, "a } after each {, both with spaces around them", "its braces do not match")
	}
}
