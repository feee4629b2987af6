package preflight

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
)

// ToInstall returns a finding for each missing component, with the values that its installer needs.
func ToInstall(c *cluster.Cluster, hosts map[string]facts.Host, missing kubenode.Prerequisites) []plan.Finding {
	const install = "Install it now, then run \"kubewright status\". Use these values: "
	pods, api := "Pod CIDR "+strings.Join(c.Network.PodRanges, ","), ""
	if c.KubeProxy.Disabled { // without kube-proxy, the Service default/kubernetes does not work yet
		host, port, _ := net.SplitHostPort(c.EndpointAddress())
		api = fmt.Sprintf("; kube-proxy is disabled, so use API host %s and port %s (from the host network)", host,
			port)
	}
	var list []plan.Finding
	if missing.Plugin {
		list = append(list, plan.Finding{
			Reason: condition.NotInstalled,
			Message: "no node has a network plugin yet (network.plugin: none), so nodes are NotReady and Pods " +
				"stay Pending",
			Remedy: install + pods + "; Service CIDR " + strings.Join(c.Network.ServiceRanges, ",") +
				mtuForPlugin(c, hosts) + api,
		})
	}
	if missing.CloudController {
		list = append(list, plan.Finding{
			Reason: condition.NotInstalled,
			Message: "no cloud controller manager has initialized a node yet (cloudProvider: external), so Pods " +
				"stay Pending",
			Remedy: install + "cluster name " + c.Name + "; " + pods + api,
		})
	}
	return list
}

// mtuForPlugin describes the MTU from the cluster file or else the smallest node MTU, since only the plugin knows its
// own overhead.
func mtuForPlugin(c *cluster.Cluster, hosts map[string]facts.Host) string {
	if c.Network.MTU > 0 {
		return fmt.Sprintf("; Pod MTU %d", c.Network.MTU)
	}
	var all []int
	for _, h := range c.Nodes() {
		a, _ := netip.ParseAddr(cluster.NodeAddress(h))
		if mtu := hosts[h.Name].MTUOf(a); mtu > 0 {
			all = append(all, mtu)
		}
	}
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("; node MTU %d (before encapsulation)", slices.Min(all))
}
