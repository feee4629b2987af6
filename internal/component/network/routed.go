package network

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Files, unit and nftables table of the routed plugin, in which external routers carry Pod traffic and nodes masquerade
// traffic that leaves the cluster.
const (
	routedConflist  = facts.RoutedConflist
	masqueradePath  = "/etc/kubewright/pod-network.nft"
	masqueradeUnit  = "kubewright-pod-network.service"
	masqueradeTable = "kubewright_pods"
)

// routedFiles returns the CNI configuration of the routed plugin, and the rules that masquerade outbound Pod traffic.
// The Pod CIDR is read from the API. containerd's conf_template is not used, because it is rendered only once, even if
// the template or the Pod CIDR changes, and other runtimes have no equivalent.
func routedFiles(in component.Context, h v1alpha1.Host) []resource.Resource {
	list := []resource.Resource{podnetwork.PodRangeFile{
		Path: configurations + routedConflist, Node: h.Name, API: asKubelet(in, h),
		Text: routedConfiguration(mtuOf(in, h)),
	}}
	if !*in.Cluster.Network.Masquerade {
		return list
	}
	rules := files.NewFile(masqueradePath, masqueradeRules(in.Cluster))
	return append(list, firewall.NftablesRules(hostimage.Nft(in, h), masqueradeUnit,
		"Rules for what Pods send out of the cluster", rules, masqueradeTables(in.Cluster)...)...)
}

// masqueradeTables returns the nftables tables that masqueradeUnit loads.
func masqueradeTables(c *cluster.Cluster) []string {
	var tables []string
	for _, p := range cluster.Prefixes(c.Network.PodRanges) {
		family, _ := tableOf(p)
		tables = append(tables, family+" "+masqueradeTable)
	}
	return tables
}

// Probes returns checks that the masquerade rules of the routed plugin are loaded on a node. It returns nil if
// Kubewright installs no such rules.
func Probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	if c.Network.Plugin != v1alpha1.Routed || !*c.Network.Masquerade || !c.IsNode(h) {
		return nil
	}
	return []resource.Probe{
		systemd.UnitActive{Name: masqueradeUnit},
		firewall.NftablesTables{Unit: masqueradeUnit, Tables: masqueradeTables(c)},
	}
}

// mtuOf returns the MTU from the cluster file, or else the MTU of the interface with the node's internal address. It
// subtracts no encapsulation overhead. It returns 0 if the MTU is unknown.
func mtuOf(in component.Context, h v1alpha1.Host) int {
	if in.Cluster.Network.MTU > 0 {
		return in.Cluster.Network.MTU
	}
	a, _ := netip.ParseAddr(cluster.NodeAddress(h))
	return in.Hosts[h.Name].MTUOf(a)
}

// routedConfiguration returns the CNI configuration of the routed plugin. It uses the same network name (cbr0) and
// bridge (cni0) as flannel, so the addresses of existing Pods stay allocated when the plugin changes. A re-registered
// node may get a new Pod CIDR, so its bridge may need a new address (forceAddress).
func routedConfiguration(mtu int) string {
	mtuField := ""
	if mtu > 0 {
		mtuField = fmt.Sprintf("\n      \"mtu\": %d,", mtu)
	}

	return `{
  "cniVersion": "1.0.0",
  "name": "` + cniNetwork + `",
  "plugins": [
    {
      "type": "bridge",
      "bridge": "` + bridge + `",
      "isDefaultGateway": true,
      "forceAddress": true,
      "hairpinMode": true,
      "ipMasq": false,` + mtuField + `
      "ipam": {
        "type": "host-local",
        "ranges": ` + podnetwork.PodRangesHere + `
      }
    },
    {
      "type": "portmap",
      "capabilities": {
        "portMappings": true
      }
    }
  ]
}
`
}

// tableOf returns the nftables family of a prefix, and that family's multicast range, which is never masqueraded.
func tableOf(p netip.Prefix) (family, multicast string) {
	if p.Addr().Is4() {
		return "ip", "224.0.0.0/4"
	}
	return "ip6", "ff00::/8"
}

// masqueradeRules returns the nftables rules that masquerade outbound Pod traffic. Traffic between Pods, and to
// networks that have routes to the Pods, keeps its source address.
func masqueradeRules(c *cluster.Cluster) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(files.Header + ": it follows the network of the cluster file.")
	for _, pods := range cluster.Prefixes(c.Network.PodRanges) {
		family, multicast := tableOf(pods)
		// Declare the table first, so that deleting it succeeds even if it does not exist.
		line("table %s %s", family, masqueradeTable)
		line("delete table %s %s", family, masqueradeTable)
		line("table %s %s {", family, masqueradeTable)
		line("    chain postrouting {")
		line("        type nat hook postrouting priority 100; policy accept;")
		line("        %s saddr != %s return", family, pods)
		line("        %s daddr %s return", family, pods)
		line("        %s daddr %s return", family, multicast)

		for _, p := range cluster.Prefixes(c.Network.Routed.Unmasqueraded) {
			if p.Addr().Is4() == pods.Addr().Is4() {
				line("        %s daddr %s return", family, p)
			}
		}

		line("        masquerade fully-random")
		line("    }")
		line("}")
	}
	return b.String()
}

// routesWanted returns a reminder that routers need routes to the Pods of joining nodes.
func routesWanted(in component.Context) []plan.Finding {
	var joining []string
	for _, h := range in.Cluster.Nodes() {
		if f, answered := in.Hosts[h.Name]; answered && !f.Kubernetes.Joined {
			joining = append(joining, h.Name)
		}
	}

	if len(joining) == 0 {
		return nil
	}

	nodeList := strings.Join(joining, ", ")
	if len(joining) > 8 {
		nodeList = fmt.Sprintf("%s and %d others", strings.Join(joining[:7], ", "), len(joining)-7)
	}
	return []plan.Finding{{Message: "your routers need routes to the Pods on " + nodeList +
		": network.plugin is routed, and each node gets its own Pod CIDR",
		Remedy: "Once the nodes are registered, run \"kubewright network routes\" in another terminal while " +
			"\"kubewright apply\" waits for CoreDNS, and add the routes to your routers. Until then, Pods cannot " +
			"reach Pods or API servers on other nodes"}}
}
