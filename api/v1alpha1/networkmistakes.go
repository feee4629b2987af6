package v1alpha1

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// nonPublicRanges are the IPv4 ranges that are not routed on the Internet (RFC 6890) and can hold Pods or Services.
var nonPublicRanges = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("172.16.0.0/12"),
	netip.MustParsePrefix("192.168.0.0/16"), netip.MustParsePrefix("100.64.0.0/10"),
	netip.MustParsePrefix("198.18.0.0/15"), netip.MustParsePrefix("192.0.2.0/24"),
	netip.MustParsePrefix("198.51.100.0/24"), netip.MustParsePrefix("203.0.113.0/24"),
}

// includesPublicIPv4 reports whether a CIDR has public IPv4 addresses. Public IPv6 addresses are usual for Pods.
func includesPublicIPv4(p netip.Prefix) bool {
	return p.Addr().Is4() && !slices.ContainsFunc(nonPublicRanges,
		func(r netip.Prefix) bool { return r.Contains(p.Addr()) && r.Bits() <= p.Bits() })
}

// rejectHostBits refuses a CIDR that does not start at its network address. It suggests that address unless a private
// CIDR would become a public one.
func (v *validation) rejectHostBits(field string, p netip.Prefix) {
	i := slices.IndexFunc(nonPublicRanges, func(r netip.Prefix) bool { return r.Contains(p.Addr()) })
	if i >= 0 && includesPublicIPv4(p) {
		v.reject(field, fmt.Sprintf("%s, or another private CIDR", nonPublicRanges[i]),
			"%s has host bits set, and a /%d there includes public addresses", p, p.Bits())
		return
	}
	v.reject(field, p.Masked().String(), "%s has host bits set", p)
}

// refuseNetworkRisks refuses public CIDRs, and a network plugin that lacks the kube-proxy that it needs.
func (v *validation) refuseNetworkRisks(c *Cluster) {
	n := c.Network
	if *n.Masquerade { // otherwise the network routes the Pod addresses, which the user may own
		v.refusePublicRanges("network.podRanges", n.PodRanges)
	}
	v.refusePublicRanges("network.serviceRanges", n.ServiceRanges)
	if c.KubeProxy.Disabled && slices.Contains([]Plugin{Flannel, Calico, Routed}, n.Plugin) {
		v.refuseRisk(NoKubeProxy, "kubeProxy.disabled",
			"kube-proxy, or network.plugin: none and a plugin that replaces kube-proxy",
			fmt.Sprintf("the network plugin %s needs kube-proxy: without it, Pods cannot reach Services or the "+
				"cluster DNS", n.Plugin))
	}
}

func (v *validation) refusePublicRanges(field string, ranges []string) {
	for i, r := range ranges {
		at := fmt.Sprintf("%s[%d]", field, i)
		if p, err := netip.ParsePrefix(r); err == nil && includesPublicIPv4(p) && !v.hasProblem(at) {
			v.refuseRisk(PublicRanges, at, "a CIDR within 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16 or 100.64.0.0/10",
				r+" includes public addresses, whose owners Pods then cannot reach, and it cannot be changed later")
		}
	}
}

// refuseNodePorts refuses a NodePort range that API servers reject, or that includes ports of the hosts.
func (v *validation) refuseNodePorts(c *Cluster) {
	const flag, want = "service-node-port-range", "a range such as 30000-32767 or 20000-32767"
	const field = "apiServer.extraArgs." + flag
	value := strings.TrimSpace(c.APIServer.ExtraArgs[flag])
	if value == "" {
		return
	}
	first, last, valid := parsePortRange(value)
	if !valid {
		v.refuse(field, want, fmt.Sprintf("%q is not a port range, so API servers would not start", value))
		return
	}

	portUsers := maps.Clone(takenPorts)
	portUsers[c.APIServer.Port] = "API servers"
	for _, p := range append(etcdPorts(c.Etcd), eventsPorts(c.Etcd.Events)...) {
		portUsers[p.port] = p.usedBy
	}

	// The message names the lowest port in the range that the hosts use. If there is no such port, it names the
	// privileged ports, provided that the range includes some.
	exposedPorts := ""
	if first < 1024 {
		exposedPorts = "ports below 1024"
	}
	for _, port := range slices.Sorted(maps.Keys(portUsers)) {
		if port >= first && port <= last {
			exposedPorts = fmt.Sprintf("port %d of %s", port, portUsers[port])
			break
		}
	}

	if exposedPorts != "" {
		v.refuseRisk(HostPortsAsNodePorts, field, want, fmt.Sprintf("%s includes %s: a Service can take over such a "+
			"port, and with firewalld or ufw the whole range is opened to everyone on every node", value, exposedPorts))
	}
}

// parsePortRange parses PORT, FIRST-LAST or FIRST+COUNT, as PortRange in k8s.io/apimachinery does. That package is not
// imported, because it links an HTTP/2 client.
func parsePortRange(value string) (first, last int, valid bool) {
	from := value
	to := value
	separator := byte('-')
	if i := strings.IndexAny(value, "-+"); i >= 0 {
		from = value[:i]
		to = value[i+1:]
		separator = value[i]
	}

	first, errFirst := strconv.Atoi(from)
	last, errLast := strconv.Atoi(to)
	if separator == '+' {
		last += first
	}
	return first, last, errFirst == nil && errLast == nil && first <= last && last <= 65535
}

// warnAboutClusterDNS warns if Pods do not query CoreDNS. A link-local address is a cache, which forwards to it.
func (v *validation) warnAboutClusterDNS(c *Cluster) {
	const field = "kubelet.clusterDNS"
	own := c.DNSServiceAddresses()
	reachesCoreDNS := func(text string) bool {
		a, _ := netip.ParseAddr(text)
		return a.IsLinkLocalUnicast() || slices.Contains(own, a)
	}
	if len(own) > 0 && !c.Addons.CoreDNS.Disabled && !v.faulty[field] &&
		!slices.ContainsFunc(c.clusterDNS(), reachesCoreDNS) {
		v.warn(field, "addons.coreDNS.serviceAddress instead, unless that DNS Service is your own", fmt.Sprintf(
			"Pods would query %s, but CoreDNS keeps the address %s", c.clusterDNS()[0], own[0]))
	}
}
