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
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

// Files and units of hosts that may hold the virtual IP; the package's keepalived.service and /etc/keepalived belong to
// whoever has a keepalived for other purposes on the host.
const (
	keepalivedPath = "/etc/kubewright/keepalived.conf"
	healthScript   = "/etc/kubewright/endpoint-health"
	rulesPath      = "/etc/kubewright/endpoint.nft"
	// AddressUnit is that of keepalived, RulesUnit loads rules of nftables.
	AddressUnit = facts.AddressUnit
	RulesUnit   = "kubewright-endpoint-rules.service"
)

// healthAddress is where a load balancer says whether an API server answers through it.
var healthAddress = net.JoinHostPort("127.0.0.1", strconv.Itoa(v1alpha1.HealthPort))

// holder is what a host needs besides a load balancer to hold the virtual IP.
func holder(in component.Context, h v1alpha1.Host, f facts.Host) []resource.Resource {
	c := in.Cluster
	rules := files.NewFile(rulesPath, rules(c, h))
	health := files.NewFile(healthScript, healthText)
	health.Mode = 0o755
	p := programOf(in, "keepalived")
	config := files.NewFile(keepalivedPath, keepalivedConfig(c, h, f, p))
	unit := files.NewFile("/etc/systemd/system/"+AddressUnit, addressService(c, h, f, p))
	return slices.Concat(kernel.NftablesRules(in.Nft(h.Name), RulesUnit,
		"Rules for the address of the Kubernetes API that wanders", rules, tables(c)...),
		[]resource.Resource{health}, p.runs(AddressUnit, config, unit))
}

// tables of nftables that RulesUnit loads.
func tables(c *cluster.Cluster) []string { return []string{family(c) + " " + table} }

// addressOf is the address by which a host takes part: that of its internal ones which is of the family of the virtual
// IP.
func addressOf(c *cluster.Cluster, h v1alpha1.Host) netip.Addr {
	floating := floating(c)
	for _, s := range h.InternalAddresses {
		if a, err := netip.ParseAddr(s); err == nil && a.Unmap().Is4() == floating.Is4() {
			return a.Unmap()
		}
	}
	return netip.Addr{}
}

// floating is the virtual IP. The cluster file was checked to have one.
func floating(c *cluster.Cluster) netip.Addr {
	a, _ := netip.ParseAddr(c.Endpoint.Address)
	return a.Unmap()
}

// peers are the others that may hold the address.
func peers(c *cluster.Cluster, h v1alpha1.Host) []string {
	var list []string
	for _, o := range c.VRRPHosts() {
		if a := addressOf(c, o); o.Name != h.Name && a.IsValid() {
			list = append(list, a.String())
		}
	}
	return list
}

// priority of a host among those that could take the address.
func priority(c *cluster.Cluster, h v1alpha1.Host) int {
	i := slices.IndexFunc(c.VRRPHosts(), func(o v1alpha1.Host) bool { return o.Name == h.Name })
	return cmp.Or(c.Endpoint.Keepalived.Priorities[h.Name], max(1, 100-i))
}

// keepalivedConfig is the configuration of keepalived 2.2 (what Debian 12 has) and newer, VRRP of version 3 alone. It
// differs from guide C's in these:
//
//   - A host whose load balancer finds no API server gives the address up, whatever its priority: it does not depend on
//     sums of priorities, and goes with nopreempt. Guide C ends keepalived for good.
//   - All begin as backups, and the address stays where it is when another comes back, unless preempt says otherwise:
//     each move breaks connections.
//   - Adverts go to the other hosts by their addresses, since many networks carry no multicast, and are taken from
//     these alone. No password stands in them, which anybody on the network could read (RFC 5798 has none, either).
//   - They come every 300 ms, not 2 s: another host takes over after 0.9 to 1.2 s.
//   - It runs the script, and itself, as a user that may do nothing else.
func keepalivedConfig(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, p program) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	k := c.Endpoint.Keepalived
	own := addressOf(c, h)
	name, _, known := f.InterfaceOf(own)
	line(
		"# Kubewright wrote this, and writes it again when it is changed here: it follows the endpoint of the " +
			"cluster file.")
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
	line("    timeout 5") // the script is done within 3 s
	line("    fall 1")    // what may pass by itself is asked about twice by the script
	line("    rise 2")
	line("}")
	line("\nvrrp_instance endpoint {")
	line("    state BACKUP")
	if known {
		line("    interface %s", name)
	}
	line("    virtual_router_id %d", k.RouterID)
	line("    priority %d", priority(c, h))
	line("    advert_int %s", seconds(k.Interval))
	if !k.Preempt {
		line("    nopreempt")
	}
	if list := peers(c, h); len(list) == 0 { // "keepalived --config-test" refuses unicast without peers
		line("    mcast_src_ip %s", own)
	} else {
		line("    unicast_src_ip %s", own)
		line("    unicast_peer {")
		for _, a := range list {
			line("        %s", a)
		}
		line("    }")
	}
	line("    virtual_ipaddress {")
	line("        %s", address(c, name, known))
	line("    }")
	line("    track_script {")
	line("        api")
	line("    }")
	line("}")
	return b.String()
}

// address is the virtual IP, with the prefix of a network of its own: it is not the host's, which has another in that
// network.
func address(c *cluster.Cluster, device string, known bool) string {
	a := floating(c)
	text := netip.PrefixFrom(a, a.BitLen()).String()
	if known {
		text += " dev " + device
	}
	return text
}

// seconds is a time as keepalived has it: "0.3". The cluster file was checked to have one.
func seconds(interval string) string {
	d, _ := time.ParseDuration(interval)
	return strconv.FormatFloat(d.Seconds(), 'f', -1, 64)
}

// healthText asks by what bash has itself: hosts need no other program for it. Wherever it fails, the answer is no.
const healthText = `#!/bin/bash
# Kubewright wrote this, and writes it again when it is changed here. keepalived runs it: does an API server say, through the balancer of this host, that it is ready?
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

// rules are those of nftables. VRRP comes from the other VRRP hosts alone: whoever else could say that he holds the
// address would have it. Where an API server has the API's port, what comes to the address there is led to the load
// balancer beside it; without that it would reach the API server of the host, which is no harm either.
func rules(c *cluster.Cluster, h v1alpha1.Host) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	family := family(c)
	line(
		"# Kubewright wrote this, and writes it again when it is changed here: it follows the endpoint of the " +
			"cluster file.")
	line("table %s %s", family, table)
	line("delete table %s %s", family, table)
	line("table %s %s {", family, table)
	line("    chain input {")
	line("        type filter hook input priority -10; policy accept;")
	// by the virtual router ID, the second byte (RFC 5798, 5.1): users may run a keepalived of their own
	ours := fmt.Sprintf("meta l4proto %d @th,8,8 %d", vrrp, c.Endpoint.Keepalived.RouterID)
	if list := peers(c, h); len(list) > 0 {
		line("        %s %s saddr != { %s } drop", ours, family, strings.Join(list, ", "))
	} else {
		line("        %s drop", ours)
	}
	line("    }")
	if port := c.BalancerPort(h); port != c.Cluster.APIServer.Port {
		a := floating(c)
		for _, hook := range []struct {
			name     string
			priority int
		}{{"prerouting", -110}, {"output", -110}} { // before those of Services
			line("    chain %s {", hook.name)
			line("        type nat hook %s priority %d; policy accept;", hook.name, hook.priority)
			line("        %s daddr %s tcp dport %d dnat to %s", family, a, c.Cluster.APIServer.Port,
				net.JoinHostPort(a.String(), strconv.Itoa(port)))
			line("    }")
		}
	}
	line("}")
	return b.String()
}

const (
	// table of nftables that holds the rules.
	table = "kubewright_endpoint"
	// vrrp is the number of the protocol.
	vrrp = 112
)

// family of the virtual IP, as nftables calls it.
func family(c *cluster.Cluster) string {
	if floating(c).Is4() {
		return "ip"
	}
	return "ip6"
}

// problems are what blocks a virtual IP, by what hosts are.
func problems(in component.Context) []plan.Finding {
	var list []plan.Finding
	blocks := func(host, remedy, format string, args ...any) {
		list = append(list, plan.Finding{Host: host, Blocks: true, Message: fmt.Sprintf(format, args...),
			Remedy: remedy})
	}
	if in.Cluster.Endpoint.Kind != v1alpha1.KeepalivedEndpoint {
		return nil
	}
	a := floating(in.Cluster)
	const another = "Say another endpoint.address in the cluster file, one that nobody has"
	for _, h := range in.Cluster.Hosts {
		f, answered := in.Hosts[h.Name]
		if !answered {
			continue
		}
		name, has, found := f.InterfaceOf(a)
		if !in.Cluster.HoldsVIP(h) {
			if found && !(f.Ways.Address && has.Bits() == a.BitLen()) { // a keepalived of ours lets it go when it ends
				blocks(h.Name, another+"; or take it away there, if it is left from before",
					"it has the address %s on %s, which the file gives to hosts with the role %s", a, name,
					in.Cluster.Endpoint.Keepalived.Role)
			}
			continue
		}
		own := addressOf(in.Cluster, h)
		device, network, known := f.InterfaceOf(own)
		switch {
		case found && has.Bits() < a.BitLen():
			blocks(h.Name, another,
				"it has the address %s as one of its own (%s on %s), and endpoint.address is a virtual IP", a, has,
				name)
		case !own.IsValid():
			blocks(h.Name, "Give it one in internalAddresses, or take an address of another family",
				"it has no address of the family of %s, which it is to hold", a)
		case !known: // that it does not have its own address, host preparation says
		case !network.Masked().Contains(a):
			blocks(h.Name,
				"Take an address of that network, or hosts in the network of the address (endpoint.keepalived.role)",
				"it cannot hold the address %s: that is not in its network, %s on %s, where others would look for it",
				a, network.Masked(), device)
		}
	}
	return list
}
