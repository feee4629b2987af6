package assess

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// ToInstall returns a finding for each missing component, with the values that its installer needs.
func ToInstall(c *cluster.Cluster, hosts map[string]facts.Host, missing kubenode.Prerequisites) []plan.Finding {
	remedyIntro := "Install it now, then run \"kubewright status\". Use these values: "
	if len(c.Manifests)+len(c.Charts) > 0 {
		remedyIntro = `If a manifest or chart installs it, add "provides" to that entry. Otherwise install it with: `
	}
	podCIDRHint := "Pod CIDR " + strings.Join(c.Network.PodRanges, ",")
	apiHint := ""
	if c.KubeProxy.Disabled { // without kube-proxy, the Service default/kubernetes does not work yet
		host, port, _ := net.SplitHostPort(c.EndpointAddress())
		apiHint = fmt.Sprintf("; kube-proxy is disabled, so use API host %s and port %s (from the host network)", host,
			port)
	}

	var list []plan.Finding
	if missing.Plugin {
		list = append(list, plan.Finding{
			Reason: condition.NotInstalled,
			Message: "no node has a network plugin yet (network.plugin: none), so nodes are NotReady and Pods " +
				"stay Pending",
			Remedy: remedyIntro + podCIDRHint + "; Service CIDR " + strings.Join(c.Network.ServiceRanges, ",") +
				mtuForPlugin(c, hosts) + apiHint,
		})
	}

	if missing.CloudController {
		list = append(list, plan.Finding{
			Reason: condition.NotInstalled,
			Message: "no cloud controller manager has initialized a node yet (cloudProvider: external), so Pods " +
				"stay Pending",
			Remedy: remedyIntro + "cluster name " + c.Name + "; " + podCIDRHint + apiHint,
		})
	}
	return list
}

// DroppedProviders refuses a cluster file that lacks entries on which all Pods depend. The finding blocks the whole
// cluster, because such a file also closes the entries' ports, and may select another network plugin.
func DroppedProviders(entries []string) []plan.Finding {
	if len(entries) == 0 {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error, Reason: condition.ProviderRemoval,
		Message: "the cluster file drops " + words.Join(entries, 5) +
			", which the Pod network or the cloud controller manager depends on",
		Remedy: "Restore " + words.Plural(len(entries), "the entry", "the entries") +
			`; "kubewright recover-config" prints the last applied file`,
		Loss: "unless it is replaced or was handed over, Pods lose their network, or new nodes stay uninitialized"}}
}

// mtuForPlugin describes the MTU from the cluster file or else the smallest node MTU, since only the plugin knows its
// own overhead.
func mtuForPlugin(c *cluster.Cluster, hosts map[string]facts.Host) string {
	if c.Network.MTU > 0 {
		return fmt.Sprintf("; Pod MTU %d", c.Network.MTU)
	}
	var nodeMTUs []int
	for _, h := range c.Nodes() {
		a, _ := netip.ParseAddr(cluster.NodeAddress(h))
		if mtu := hosts[h.Name].MTUOf(a); mtu > 0 {
			nodeMTUs = append(nodeMTUs, mtu)
		}
	}

	if len(nodeMTUs) == 0 {
		return ""
	}
	return fmt.Sprintf("; node MTU %d (before encapsulation)", slices.Min(nodeMTUs))
}
