package nodelocaldns

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	rulesUnit = "kubewright-dns-rules.service"
	table     = "inet kubewright_dns"
	header    = files.Header + ".\n"
)

// addressResources returns the resources that make a node respond immediately to every DNS query sent to the addresses:
// the cache answers if it is running, and otherwise the query is rejected.
func addressResources(in component.Context, h v1alpha1.Host, addresses []netip.Addr) []resource.Resource {
	list := firewall.NftablesRules(hostimage.Nft(in, h), rulesUnit, "Rules for the DNS cache",
		files.NewFile("/etc/kubewright/dns-cache.nft", rules(addresses, in.Hosts[h.Name].NftVersion)), table)
	list = append(list, unlimitedRefusals(in.Cluster, h, addresses)...)
	for _, a := range addresses {
		on := onLoopback(a)
		file := files.NewFile(facts.UnitDir+"/"+on.Unit, addressService(a))
		list = append(list, file,
			systemd.Unit{Name: on.Unit, Active: true, Enabled: true, ReloadOn: []resource.ID{file.ID()}}, on)
	}
	return list
}

func onLoopback(a netip.Addr) kernel.LoopbackAddress {
	return kernel.LoopbackAddress{Unit: facts.DNSCacheAddressUnit + a.String() + ".service", Address: a.String()}
}

// addressService returns a systemd unit that adds a to the loopback interface, with options that keep the host from
// choosing it as a source address.
func addressService(a netip.Addr) string {
	neverAsSource := "scope host"
	if a.Is6() {
		neverAsSource = "nodad preferred_lft 0"
	}

	return header + fmt.Sprintf(`[Unit]
Description=Address of the DNS cache
After=%[3]s
Before=kubelet.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/bin/env ip address replace %[1]s dev lo %[2]s
ExecReload=/usr/bin/env ip address replace %[1]s dev lo %[2]s
ExecStop=-/usr/bin/env ip address delete %[1]s dev lo

[Install]
WantedBy=multi-user.target
`, netip.PrefixFrom(a, a.BitLen()), neverAsSource, rulesUnit)
}

// unlimitedRefusals returns sysctls that remove "destination unreachable" from the kernel's default ICMP rate masks.
// With the default masks a Pod gets only one rejection per second, and glibc waits 5 s for each query that is not
// rejected.
func unlimitedRefusals(c *cluster.Cluster, h v1alpha1.Host, addresses []netip.Addr) (list []resource.Resource) {
	bootFile := kernel.SysctlFile{Path: "/etc/sysctl.d/zz-kubewright-dns.conf", Header: header}
	for _, a := range addresses {
		// The default masks are 6168 for IPv4, in which "destination unreachable" is bit 3, and "0-1,3-127" for IPv6,
		// in which it is type 1.
		rateMask := kernel.SysctlLine{Name: "net.ipv4.icmp_ratemask", Value: "6160",
			Why: "Pods learn at once that the DNS cache is down."}
		if a.Is6() {
			rateMask.Name = "net.ipv6.icmp.ratemask"
			rateMask.Value = "0,3-127"
		}
		_, setByUser := c.PreparationOf(h).Sysctls[rateMask.Name] // the cluster file's value takes precedence
		if !setByUser && !slices.Contains(bootFile.Parameters, rateMask) {
			list = append(list, kernel.Sysctl{Name: rateMask.Name, Value: rateMask.Value})
			bootFile.Parameters = append(bootFile.Parameters, rateMask)
		}
	}
	return append(list, bootFile)
}

// rules returns nftables rules that exempt DNS queries from conntrack and redirect them from port 53 to the port of the
// cache. The cache cannot use port 53: it would fail to start if a resolver on the host listens on all addresses, and
// that resolver would return NXDOMAIN for cluster names. The port is rewritten after firewalls and network policies
// have seen the query, and restored before they see the response.
//
// A UDP query is rejected at once, so that the client tries its next name server, if no socket listens on the cache's
// port, or if the cache is shutting down. The cache's systemd unit signals a shutdown by adding port 53 to the set
// "stopping".
func rules(addresses []netip.Addr, nftVersion string) string {
	// forEachAddress repeats the lines for each address. It fills in ADDRESS, and puts the IP family in front.
	forEachAddress := func(lines ...string) string {
		var list []string
		for _, a := range addresses {
			family := "ip"
			if a.Is6() {
				family = "ip6"
			}
			for _, line := range lines {
				list = append(list, family+" "+strings.Replace(line, "ADDRESS", a.String(), 1))
			}
		}
		return strings.Join(list, "\n        ")
	}

	const query = "daddr ADDRESS meta l4proto { tcp, udp } th dport 53 "
	port := strconv.Itoa(v1alpha1.DNSCachePort)
	return header + `table ` + table + `
delete table ` + table + `
table ` + table + ` {
    set stopping {
        ` + portKey(nftVersion) + `; flags timeout;
    }
    chain query {
        tcp dport 53 tcp dport set ` + port + ` accept
        udp dport @stopping reject
        udp dport set ` + port + `
        socket transparent 0 accept comment "the cache listens"
        udp dport set 53 reject
    }
    chain answer {
        tcp sport ` + port + ` tcp sport set 53 notrack
        udp sport ` + port + ` udp sport set 53 notrack
        meta l4proto { 1, 58 } notrack # ICMP and ICMPv6; a host may lack /etc/protocols
    }
    chain prerouting {
        type filter hook prerouting priority -310; policy accept;
        ` + forEachAddress(query+"notrack") + `
    }
    chain input {
        type filter hook input priority 300; policy accept;
        ` + forEachAddress(query+"goto query") + `
    }
    chain output {
        type filter hook output priority -310; policy accept;
        ` + forEachAddress(query+"notrack", "saddr ADDRESS goto answer") + `
        # Other refusals keep the limit that the kernel has for all of them together.
        icmp type destination-unreachable icmp code != 4 limit rate over 1000/second burst 50 packets drop
        icmpv6 type destination-unreachable limit rate over 1000/second burst 50 packets drop
    }
}
`
}

// portKey returns the key declaration for a set of ports. A set that nft 1.1.3 declares with "type" crashes nft 1.0.6,
// which kube-proxy and flannel use (kubernetes/kubernetes issue 136786). Every nft that knows "typeof" gets that form,
// so that the file stays safe after an OS upgrade.
func portKey(nftVersion string) string {
	if semver.IsValid(nftVersion) && semver.Compare(nftVersion, "v0.9.4") < 0 {
		return "type inet_service"
	}
	return "typeof udp dport"
}
