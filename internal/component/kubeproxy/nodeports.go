package kubeproxy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// NodePortAddresses returns addresses of one IP family at which kube-proxy opens NodePorts on a node: one for each
// range of nodePortAddresses that covers any. Without a range, it returns the node's primary address, which "primary"
// and the defaults of all modes cover.
func NodePortAddresses(s testpod.ProxySettings, h v1alpha1.Host, f facts.Host, ipv6 bool) (open []netip.Addr) {
	var candidates []netip.Addr
	for _, text := range h.InternalAddresses {
		if a, err := netip.ParseAddr(text); err == nil && a.Is6() == ipv6 {
			candidates = append(candidates, a)
		}
	}
	ranges := nodePortRanges(s, ipv6)
	if len(ranges) == 0 {
		return candidates[:min(1, len(candidates))]
	}

	candidates = append(candidates, f.Addresses...)
	for _, r := range ranges {
		if a, found := lists.Find(candidates, r.Contains); found {
			open = lists.AppendNew(open, a)
		}
	}
	return open
}

// nodePortRanges returns the ranges of one IP family. kube-proxy does not restrict a family that has none.
func nodePortRanges(s testpod.ProxySettings, ipv6 bool) (ranges []netip.Prefix) {
	for _, text := range s.NodePortAddresses {
		if r, err := netip.ParsePrefix(text); err == nil && r.Addr().Is6() == ipv6 {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// checkNodePorts warns of each IP family of the cluster in which a configuration opens NodePorts on no node.
func checkNodePorts(in component.Context, configuration string) (findings []plan.Finding) {
	settings, _ := testpod.ParseProxySettings(configuration) // the cluster file's validation checks the types
	for _, podRange := range in.Cluster.Network.PodRanges {
		ipv6 := strings.Contains(podRange, ":")
		ranges := nodePortRanges(settings, ipv6)
		isOpen := func(h v1alpha1.Host) bool { return len(NodePortAddresses(settings, h, in.Hosts[h.Name], ipv6)) > 0 }
		if len(ranges) == 0 || slices.ContainsFunc(in.Cluster.Nodes(), isOpen) {
			continue
		}
		findings = append(findings, plan.Finding{Severity: plan.Risky,
			Message: fmt.Sprintf("NodePorts are closed on all nodes: no node has an address in "+
				"kubeProxy.config.nodePortAddresses (%s)", strings.Join(lists.Map(ranges, netip.Prefix.String), ", ")),
			Remedy: "Add the network of the nodes to that list, or remove the setting"})
	}
	return findings
}
