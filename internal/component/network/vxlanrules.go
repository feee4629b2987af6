package network

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/vxlanfilter"
)

// vxlanRules returns the nftables rules that let only nodes send to flannel's VXLAN port. They only drop, so they open
// nothing that another firewall has closed. They name no node, so they stay the same when nodes join or leave.
//
// A Pod's packet to another node is masqueraded, and the receiver cannot tell it from that node's own. So the sending
// node drops it, before source NAT and after the destination NAT of Services. The chain "input" precedes IPVS, which
// passes its packets to "output". There, only connection tracking tells them from the node's own.
func vxlanRules(c *cluster.Cluster) string {
	var b strings.Builder
	b.WriteString(files.Header + ": it follows the network of the cluster file.\n")
	for _, pods := range cluster.Prefixes(c.Network.PodRanges) {
		family := vxlanfilter.FamilyOf(pods.Addr())
		private := lists.Filter(facts.PrivateRanges(),
			func(p netip.Prefix) bool { return vxlanfilter.FamilyOf(p.Addr()) == family })
		addressType := "ipv4_addr"
		if family == vxlanfilter.IPv6 {
			addressType = "ipv6_addr"
		}

		b.WriteString(strings.NewReplacer(
			"$table", family.Table(), "$ip", string(family), "$set", vxlanfilter.Set, "$type", addressType,
			"$port", fmt.Sprint(c.Network.Flannel.Port), "$pods", pods.String(), "$bridge", bridge,
			"$tunnel", family.Tunnel(), "$private", strings.Join(words.Strings(private), ", "),
			"$elements", family.ElementsPattern(),
		).Replace(vxlanTable))
	}
	return b.String()
}

// vxlanTable is the template for the table of one IP family. It declares the table first, so that deleting it succeeds
// even if it does not exist. Pods can forge their source address, so it matches the bridge. It also matches the Pod
// CIDR, because Calico connects Pods without the bridge.
const vxlanTable = `table $table
delete table $table
table $table {
    set $set {
        type $type
    }
    chain input {
        type filter hook input priority 0; policy accept;
        udp dport $port jump received
    }
    chain received {
        iifname "$bridge" drop
        iifname "$tunnel" drop
        $ip saddr $pods drop
        $ip daddr $pods drop comment "the node's own addresses in the Pod network"
        meta l4proto udp ct direction original ct original proto-dst != $port drop comment "through a Service"
        $ip saddr { $private } return
        $ip saddr != @$set drop
    }
    chain forward {
        type filter hook forward priority 0; policy accept;
        udp dport $port $ip daddr != $pods oifname != "$bridge" jump routed
    }
    chain routed {
        iifname "$bridge" drop
        $ip saddr $pods drop
        meta l4proto udp ct original proto-dst != $port drop comment "through a Service"
    }
    chain output {
        type filter hook output priority 0; policy accept;
        udp dport $port $ip daddr != $pods ct direction original ct original proto-dst != $port drop comment "IPVS"
    }
}
include "$elements"
`
