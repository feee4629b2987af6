package network

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// tunnelMTUs returns a resource for each of flannel's tunnels that has the wrong MTU. flanneld sets the MTU only when
// it creates the interface (ensureLink in pkg/backend/vxlan), whereas Calico's Felix corrects its own tunnels.
func tunnelMTUs(c *cluster.Cluster, f facts.Host) (list []resource.Resource) {
	if !usesVXLAN(c) || patchesFlannel(c) {
		return nil
	}

	p := flannel(c)
	for _, tunnel := range f.PodNetwork.Tunnels {
		limit := tunnel.ParentMTU - p.overhead4 // the kernel accepts no more
		if tunnel.Name == p.vxlan6 {
			limit = tunnel.ParentMTU - p.overhead6
		}
		// Use the configured MTU if there is one and it fits. The limit is negative if the parent's MTU is unknown.
		want := min(cmp.Or(c.Network.MTU, limit), limit)
		if want > 0 && want != tunnel.MTU {
			list = append(list, kernel.LinkMTU{Link: tunnel.Name, MTU: want})
		}
	}
	return list
}

func usesVXLAN(c *cluster.Cluster) bool {
	return c.Network.Plugin == v1alpha1.Flannel && c.Network.Flannel.Backend == v1alpha1.VXLAN
}

var flannelOptions = regexp.MustCompile(`\b(args|command|env|envFrom)\b`)

// patchesFlannel reports whether a patch may override the settings of flannel that the network section implies.
func patchesFlannel(c *cluster.Cluster) bool {
	return slices.ContainsFunc(c.Patches, func(p v1alpha1.Patch) bool {
		return p.Target.Name == "kube-flannel-cfg" ||
			(p.Target.Name == "kube-flannel-ds" && flannelOptions.MatchString(fmt.Sprint(p.Patch, p.JSONPatch)))
	})
}

// newPodMTU returns the MTU that a new Pod gets on a node, or 0 if it is unknown.
func newPodMTU(in component.Context, h v1alpha1.Host) int {
	switch n := in.Cluster.Network; {
	case n.Plugin == v1alpha1.NoPlugin:
		return 0
	case n.Plugin == v1alpha1.Calico:
		return cmp.Or(n.MTU, in.Hosts[h.Name].PodNetwork.CalicoMTU)
	case patchesFlannel(in.Cluster):
		return n.MTU
	}
	return podMTU(in, h)
}
