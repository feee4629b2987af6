package runtime

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// What the kubelet is on a host, wherever it comes from.
const (
	kubeletUnit = "kubelet.service"
	kubeletRoot = "/var/lib/kubelet"
)

// podNetwork is what components may have left of a Pod network. It is removed with the runtime, once no Pod runs.
func podNetwork(in component.Context) container.PodNetwork {
	n := container.PodNetwork{
		Ranges: in.Cluster.Network.PodRanges, // routes to other nodes
		// IPVS and its sets of addresses
		Cleanup: []string{bundle.ProgramPath("kubernetes"), "kube-proxy", "--cleanup"},
	}
	for _, one := range in.All {
		n.Links = append(n.Links, one.Links...)
		n.Tables = append(n.Tables, one.Tables...)
		n.Chains = append(n.Chains, one.Chains...)
	}
	return n
}

// cniDirectories are where network plugins put their configuration, and remember which addresses Pods have.
func cniDirectories() []resource.Resource {
	return []resource.Resource{
		files.Directory{Path: "/etc/cni/net.d", Purge: true}, files.Directory{Path: "/var/lib/cni", Purge: true},
	}
}
