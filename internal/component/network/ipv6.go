package network

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// minIPv6MTU is the smallest MTU of an interface that can have IPv6 addresses (RFC 8200).
const minIPv6MTU = 1280

// PodOverhead returns the number of bytes by which the Pod MTU must be smaller than the MTU of a node's interface. A
// Pod has one MTU for both IP families, so the larger overhead counts.
func PodOverhead(c *cluster.Cluster) (most int) {
	for _, p := range cluster.Prefixes(c.Network.PodRanges) {
		most = max(most, Overhead(c, p.Addr()))
	}
	return most
}

// podMTU returns the MTU from the cluster file, or else the largest Pod MTU that fits the node's interface. It returns
// 0 if that is unknown.
func podMTU(in component.Context, h v1alpha1.Host) int {
	if in.Cluster.Network.MTU > 0 {
		return in.Cluster.Network.MTU
	}
	return max(0, mtuOf(in, h)-PodOverhead(in.Cluster))
}

// ipv6Findings returns the findings about a host that is about to join a cluster with an IPv6 Pod CIDR.
func ipv6Findings(in component.Context, h v1alpha1.Host) (list []plan.Finding) {
	f := in.Hosts[h.Name]
	if _, v6 := families(in.Cluster.Network); !v6 || f.Kubernetes.Joined {
		return nil
	}

	for _, address := range in.Cluster.PodFamilyAddresses(h) {
		family := "IPv4"
		noDefaultRoute := f.NoDefaultRoute.IPv4
		if address.Is6() {
			family = "IPv6"
			noDefaultRoute = f.NoDefaultRoute.IPv6
		}
		if noDefaultRoute {
			list = append(list, plan.Finding{Host: h.Name,
				Message: fmt.Sprintf("the host has no %[1]s default route, so it cannot reach %[1]s Services, and its "+
					"Pods cannot reach other networks over %[1]s", family),
				Remedy: "Add an " + family + " default route to the host's network configuration"})
		}

		mtu := f.MTUOf(address) // 0 if unknown
		overhead := PodOverhead(in.Cluster)
		if address.Is6() && mtu > 0 && mtu-overhead < minIPv6MTU {
			interfaceName, _, _ := f.InterfaceOf(address)
			list = append(list, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: fmt.Sprintf("%s has an MTU of %d, which leaves %d bytes for Pods, and IPv6 needs %d",
					interfaceName, mtu, mtu-overhead, minIPv6MTU),
				Remedy: fmt.Sprintf("Increase the interface's MTU to at least %d, or use a Pod network without a "+
					"tunnel",
					minIPv6MTU+overhead)})
		}
	}
	return list
}
