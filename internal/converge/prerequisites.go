package converge

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// ToInstall is what the user had yet to install when the last plan was made.
func (s *Session) ToInstall() []plan.Finding { return s.toInstall }

// lookForPrerequisites asks the API only if the cluster file leaves something to the user.
func (s *Session) lookForPrerequisites(ctx context.Context, hosts map[string]facts.Host) []plan.Finding {
	left := component.Prerequisites(s.o.Cluster)
	if !left.Any() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	nodes, _ := s.Nodes(limited) // that the API does not answer, the steps say
	return toInstall(complete(s.o.Cluster, hosts), hosts, left.Missing(nodes))
}

// toInstall asks for what is missing, with the values that installers want.
func toInstall(c *cluster.Cluster, hosts map[string]facts.Host, missing kubeapi.Prerequisites) []plan.Finding {
	const install = "Install it now, then run \"kubewright status\". Values for it: "
	pods, api := "Pod CIDR "+strings.Join(c.Network.PodRanges, ","), ""
	if c.KubeProxy.Disabled { // so the API's Service leads nowhere yet
		host, port, _ := net.SplitHostPort(c.EndpointAddress())
		api = fmt.Sprintf("; no kube-proxy, so API host %s and port %s (from the host network)", host, port)
	}
	var list []plan.Finding
	if missing.Plugin {
		list = append(list, plan.Finding{
			Message: "no node has a network plugin yet (network.plugin: none), so nodes are NotReady and Pods pending",
			Remedy: install + pods + "; Service CIDR " + strings.Join(c.Network.ServiceRanges, ",") +
				mtuForPlugin(c, hosts) + api,
		})
	}
	if missing.CloudController {
		list = append(list, plan.Finding{
			Message: "no cloud controller manager has initialized a node yet (cloudProvider: external), so Pods are pending",
			Remedy:  install + "cluster name " + c.Name + "; " + pods + api,
		})
	}
	return list
}

// mtuForPlugin is that of the cluster file, or the smallest of the nodes: only the plugin knows its overhead.
func mtuForPlugin(c *cluster.Cluster, hosts map[string]facts.Host) string {
	if c.Network.MTU > 0 {
		return fmt.Sprintf("; MTU of Pods %d", c.Network.MTU)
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
	return fmt.Sprintf("; MTU of nodes %d (before encapsulation)", slices.Min(all))
}

// ofPrerequisites reports what the user has yet to install. It returns the status without the faults that follow from
// that, which would bury it.
func (v *seen) ofPrerequisites(f *found, s Status) Status {
	var nodes []kubeapi.NodeFound
	_ = v.api.Get(kubeapi.NodesReport{}.ID(), &nodes) // why it is unknown, ofNodes says
	missing := component.Prerequisites(v.cluster).Missing(nodes)
	if !missing.Any() {
		return s
	}
	for _, one := range toInstall(v.cluster, v.hosts, missing) {
		f.fail("", one.Message, one.Remedy+"\nIf it is installed: \"kubectl get pods -A\" shows whether it runs")
	}
	s.Nodes, s.Addons = slices.Clone(s.Nodes), slices.Clone(s.Addons)
	for i, n := range s.Nodes {
		if missing.Plugin && (kubeapi.NodeFound{Why: n.Why}).LacksPlugin() ||
			missing.CloudController && n.Why == uninitialized {
			s.Nodes[i].State = Unknown
		}
	}
	for i, r := range v.all.Rollouts(v.cluster, kubeapi.API{}) { // in the order of the add-ons
		if r.After.Any() {
			s.Addons[i].State = Unknown
		}
	}
	return s
}

// uninitialized is why a node that is ready takes no Pods.
const uninitialized = "the cloud controller manager has not initialized it"
