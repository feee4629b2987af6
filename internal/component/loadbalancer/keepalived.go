package loadbalancer

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
)

// Files and units on hosts that can hold the virtual IP. keepalived.service and /etc/keepalived remain available for
// another keepalived on the host.
const (
	keepalivedPath = "/etc/kubewright/keepalived.conf"
	healthScript   = "/etc/kubewright/endpoint-health"
	rulesPath      = "/etc/kubewright/endpoint.nft"
	// AddressUnit runs keepalived, and RulesUnit loads the nftables rules.
	AddressUnit = facts.AddressUnit
	RulesUnit   = "kubewright-endpoint-rules.service"
)

// healthAddress is the address at which the load balancer reports whether it can reach a ready API server.
var healthAddress = net.JoinHostPort("127.0.0.1", strconv.Itoa(v1alpha1.HealthPort))

// vipResources returns the resources, other than the load balancer, that a host needs to hold the virtual IP.
func vipResources(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	c := in.Cluster
	rules := files.NewFile(rulesPath, rules(c, h))
	health := files.NewFile(healthScript, healthText)
	health.Mode = 0o755
	p := programOf(in, h, "keepalived")
	config := files.NewFile(keepalivedPath, keepalivedConfig(c, h, f, p))
	unit := files.NewFile("/etc/systemd/system/"+AddressUnit, addressService(c, h, f, p))
	return slices.Concat(firewall.NftablesRules(hostimage.Nft(in, h), RulesUnit,
		"Rules for the address of the Kubernetes API that wanders", rules, tables(c)...),
		[]resource.Resource{health}, p.unitResources(AddressUnit, config, unit))
}

// tables returns the nftables tables that RulesUnit loads.
func tables(c *cluster.Cluster) []string { return []string{family(c) + " " + table} }

// addressOf returns the address that a host uses for VRRP: its internal address in the IP family of the virtual IP.
func addressOf(c *cluster.Cluster, h v1alpha1.Host) netip.Addr {
	return cluster.AddressInFamily(h.InternalAddresses, virtualIP(c))
}

// virtualIP returns the virtual IP. The cluster file has been validated, so parsing cannot fail.
func virtualIP(c *cluster.Cluster) netip.Addr {
	a, _ := netip.ParseAddr(c.Endpoint.Address)
	return a.Unmap()
}

// peers returns the addresses of the other VRRP hosts.
func peers(c *cluster.Cluster, h v1alpha1.Host) []string {
	var list []string
	for _, o := range c.VRRPHosts() {
		if a := addressOf(c, o); o.Name != h.Name && a.IsValid() {
			list = append(list, a.String())
		}
	}
	return list
}

// priority returns the VRRP priority of a host.
func priority(c *cluster.Cluster, h v1alpha1.Host) int {
	i := slices.IndexFunc(c.VRRPHosts(), func(o v1alpha1.Host) bool { return o.Name == h.Name })
	return cmp.Or(c.Endpoint.Keepalived.Priorities[h.Name], max(1, 100-i))
}

// keepalivedConfig returns the configuration for keepalived 2.2 (as in Debian 12) and newer, using only VRRP version 3.
// It differs from the keepalived setup of a common installation guide as follows:
//
//   - A host whose load balancer reaches no API server releases the virtual IP regardless of its priority. This needs
//     no priority arithmetic and works with nopreempt. That guide stops keepalived permanently instead.
//   - All hosts start as BACKUP. Unless preempt is set, the virtual IP does not move when another host comes back,
//     because each move breaks connections.
//   - Advertisements are sent by unicast, because many networks do not carry multicast, and are accepted only from the
//     peers. They contain no password, which anyone on the network could read (RFC 5798 has none either). A single host
//     has no peers, so it uses multicast and yields to any router on the network with the same router ID.
//   - Advertisements are sent every 300 ms instead of 2 s, so failover takes 0.9 to 1.2 s.
//   - keepalived and its health script run as an unprivileged user.
func keepalivedConfig(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, p program) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	settings := c.Endpoint.Keepalived
	hostAddress := addressOf(c, h)
	device, _, deviceKnown := f.InterfaceOf(hostAddress)
	line(files.Header + ": it follows the endpoint of the cluster file.")
	line("global_defs {")
	line("    router_id %s", h.Name)
	line("    vrrp_version 3")
	line("    vrrp_check_unicast_src")
	line("    vrrp_garp_master_delay 1")

	line("    vrrp_garp_master_refresh 60")
	line("    script_user %s", p.user())
	line("    enable_script_security")
	line("    max_auto_priority -1")
	line("}")
	line("\nvrrp_script api {")
	line("    script %s", healthScript)
	line("    interval 1")
	line("    timeout 5") // the script finishes within 3 s
	line("    fall 1")    // the script itself retries transient failures
	line("    rise 2")
	line("}")
	line("\nvrrp_instance endpoint {")
	line("    state BACKUP")

	if deviceKnown {
		line("    interface %s", device)
	}
	line("    virtual_router_id %d", settings.RouterID)
	line("    priority %d", priority(c, h))
	line("    advert_int %s", seconds(settings.Interval))
	if !settings.Preempt {
		line("    nopreempt")
	}

	if list := peers(c, h); len(list) == 0 { // "keepalived --config-test" refuses unicast without peers
		line("    mcast_src_ip %s", hostAddress)
	} else {
		line("    unicast_src_ip %s", hostAddress)
		line("    unicast_peer {")
		for _, a := range list {
			line("        %s", a)
		}
		line("    }")
	}

	line("    virtual_ipaddress {")
	line("        %s", address(c, device, deviceKnown))
	line("    }")
	line("    track_script {")
	line("        api")
	line("    }")
	line("}")
	return b.String()
}

// address returns the virtual IP as a /32 or /128 prefix, followed by the device if it is known. The host already has
// its own address in the subnet. keepalived adds a /128 as deprecated, so the kernel does not choose it as a source.
func address(c *cluster.Cluster, device string, known bool) string {
	a := virtualIP(c)
	text := netip.PrefixFrom(a, a.BitLen()).String()
	if known {
		text += " dev " + cmp.Or(c.Endpoint.Keepalived.Interface, device)
	}
	return text
}

// seconds formats a duration in seconds for keepalived, such as "0.3". The cluster file has been validated, so parsing
// cannot fail.
func seconds(interval string) string {
	d, _ := time.ParseDuration(interval)
	return strconv.FormatFloat(d.Seconds(), 'f', -1, 64)
}

// healthText is keepalived's health script. It uses bash's built-in TCP support, so hosts need no HTTP client. Any
// failure counts as unhealthy.
const healthText = `#!/bin/bash
` + files.Header + `. keepalived runs it: does an API server say, through the balancer of this host, that it is ready?
exec 2>/dev/null
connect() { exec 3<>/dev/tcp/127.0.0.1/16444; }
ready() {
	connect || { sleep 0.3 && connect; } || exit 1 # there is no balancer, and none that is just being restarted
	printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
	read -r -t 1 _ status _ <&3
	[ "$status" = 200 ]
}
ready || { sleep 1 && ready; }
`

// rules returns the nftables rules for a VRRP host. They accept VRRP only from the other VRRP hosts, because any sender
// could otherwise claim the virtual IP. If an API server on the host occupies the API port, they redirect traffic for
// the virtual IP to the load balancer's port. Without that redirect the traffic would reach the local API server, which
// is harmless.
func rules(c *cluster.Cluster, h v1alpha1.Host) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	family := family(c)
	line(files.Header + ": it follows the endpoint of the cluster file.")
	line("table %s %s", family, table) // create it first, so that the deletion cannot fail
	line("delete table %s %s", family, table)
	line("table %s %s {", family, table)
	line("    chain input {")
	line("        type filter hook input priority -10; policy accept;")

	// Match the virtual router ID in the second byte (RFC 5798, 5.1), because users may run their own keepalived.
	matchOurVRRP := fmt.Sprintf("meta l4proto %d @th,8,8 %d", vrrp, c.Endpoint.Keepalived.RouterID)
	if list := peers(c, h); len(list) > 0 {
		line("        %s %s saddr != { %s } drop", matchOurVRRP, family, strings.Join(list, ", "))
	} else {
		line("        %s drop", matchOurVRRP)
	}

	line("    }")
	if port := c.BalancerPort(h); port != c.Cluster.APIServer.Port {
		vip := virtualIP(c)
		for _, hook := range []struct {
			name     string
			priority int
		}{{"prerouting", -110}, {"output", -110}} { // before the rules for Services
			line("    chain %s {", hook.name)
			line("        type nat hook %s priority %d; policy accept;", hook.name, hook.priority)
			line("        %s daddr %s tcp dport %d dnat to %s", family, vip, c.Cluster.APIServer.Port,
				net.JoinHostPort(vip.String(), strconv.Itoa(port)))
			line("    }")
		}
	}
	line("}")
	return b.String()
}

const (
	// table is the nftables table that holds the rules.
	table = "kubewright_endpoint"
	// vrrp is the IP protocol number of VRRP.
	vrrp = 112
)

// family returns the nftables family of the virtual IP.
func family(c *cluster.Cluster) string {
	if virtualIP(c).Is4() {
		return "ip"
	}
	return "ip6"
}

// problems checks the virtual IP against the hosts' addresses and subnets, and returns blocking findings.
func problems(in component.Context) []plan.Finding {
	var list []plan.Finding
	blocks := func(host, remedy, format string, args ...any) {
		list = append(list, plan.Finding{Host: host, Severity: plan.Error, Message: fmt.Sprintf(format, args...),
			Remedy: remedy})
	}
	if in.Cluster.Endpoint.Kind != v1alpha1.KeepalivedEndpoint {
		return nil
	}

	vip := virtualIP(in.Cluster)
	const chooseAnother = "Set endpoint.address in the cluster file to an unused address"
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		vipDevice, vipPrefix, hasVIP := f.InterfaceOf(vip)
		if !in.Cluster.HoldsVIP(h) {
			// Our keepalived adds the address as a /32 or /128, and releases it when it stops.
			heldByKeepalived := f.EndpointServices.Address && vipPrefix.Bits() == vip.BitLen()
			if hasVIP && !heldByKeepalived {
				blocks(h.Name, chooseAnother+", or remove the address from this host if it is a leftover",
					"the host has the virtual IP %s on %s, but only hosts with the role %s may hold it", vip, vipDevice,
					in.Cluster.Endpoint.Keepalived.Role)
			}
			continue
		}

		hostAddress := addressOf(in.Cluster, h)
		device, network, deviceKnown := f.InterfaceOf(hostAddress)
		configuredDevice := in.Cluster.Endpoint.Keepalived.Interface
		switch {
		case hasVIP && vipPrefix.Bits() < vip.BitLen(): // keepalived would have added a /32 or /128
			blocks(h.Name, chooseAnother,
				"endpoint.address must be an unused virtual IP, but %s is one of the host's own addresses (%s on %s)",
				vip, vipPrefix, vipDevice)
		case !hostAddress.IsValid():
			blocks(h.Name, "Add such an address to internalAddresses, or choose a virtual IP in the other IP family",
				"the host has no internal address in the IP family of the virtual IP %s", vip)
		case !deviceKnown: // host preparation reports an unassigned internal address
		case configuredDevice != "":
			if !isOnLink(f, configuredDevice, vip) {
				blocks(h.Name, "Correct endpoint.keepalived.interface; \"ip address\" lists the host's interfaces",
					"the host cannot hold the virtual IP %s: it has no interface %s in that subnet", vip,
					configuredDevice)
			}
		case !subnet(network).Contains(vip):
			blocks(h.Name,
				"Choose a virtual IP in that subnet, or set endpoint.keepalived.interface or endpoint.keepalived.role",
				"the host cannot hold the virtual IP %s: the address is outside its subnet %s on %s",
				vip, subnet(network), device)
		}
	}
	return list
}

// subnet returns the subnet of an interface's address. DHCPv6 assigns addresses without their link's prefix length.
func subnet(p netip.Prefix) netip.Prefix {
	if p.Bits() == 128 {
		p = netip.PrefixFrom(p.Addr(), 64)
	}
	return p.Masked()
}

// isOnLink reports whether the named interface has another address in the subnet of a.
func isOnLink(f facts.Host, device string, a netip.Addr) bool {
	neighbor := func(p netip.Prefix) bool { return p.Addr() != a && subnet(p).Contains(a) }
	return slices.ContainsFunc(f.Interfaces, func(i facts.Interface) bool {
		return i.Name == device && slices.ContainsFunc(i.Addresses, neighbor)
	})
}
