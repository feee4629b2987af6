package converge

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// toInstall returns a finding for each missing component, with the values that its installer needs.
func toInstall(c *cluster.Cluster, hosts map[string]facts.Host, missing kubeapi.Prerequisites) []plan.Finding {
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
			Message: "no node has a network plugin yet (network.plugin: none), so nodes are NotReady and Pods " +
				"stay Pending",
			Remedy: install + pods + "; Service CIDR " + strings.Join(c.Network.ServiceRanges, ",") +
				mtuForPlugin(c, hosts) + api,
		})
	}
	if missing.CloudController {
		list = append(list, plan.Finding{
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
		name, _, _ := hosts[h.Name].InterfaceOf(a)
		for _, i := range hosts[h.Name].Interfaces {
			if i.Name == name && i.MTU > 0 {
				all = append(all, i.MTU)
			}
		}
	}
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf("; node MTU %d (before encapsulation)", slices.Min(all))
}

// addPrerequisiteFindings reports the components, such as a network plugin, that the user still has to install. It
// returns the status without the node and add-on failures that their absence causes, which would bury that finding.
func (v *statusData) addPrerequisiteFindings(f *findingList, s Status) Status {
	var nodes []kubeapi.NodeFound
	_ = v.api.Get(kubeapi.NodesReport{}.ID(), &nodes) // addNodeFindings reports the error
	missing := component.Prerequisites(v.cluster).Missing(nodes)
	if !missing.Any() {
		return s
	}
	for _, one := range toInstall(v.cluster, v.hosts, missing) {
		f.fail("", one.Message,
			one.Remedy+"\nIf it is already installed, check that it is running with \"kubectl get pods -A\"")
	}
	s.Nodes, s.Addons = slices.Clone(s.Nodes), slices.Clone(s.Addons)
	for i, n := range s.Nodes {
		if missing.Plugin && (kubeapi.NodeFound{Why: n.Why}).LacksPlugin() ||
			missing.CloudController && n.Why == uninitialized {
			s.Nodes[i].State = Unknown
		}
	}
	for i, r := range v.all.Rollouts(v.cluster, kubeapi.API{}) { // same order as s.Addons
		if r.After.Any() {
			s.Addons[i].State = Unknown
		}
	}
	return s
}

// uninitialized is the reason why no Pods are scheduled on a node that is ready.
const uninitialized = "the cloud controller manager has not initialized it"
