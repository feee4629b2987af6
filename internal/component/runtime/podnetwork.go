package runtime

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
)

// The kubelet's unit and default root directory, regardless of how it was installed.
const (
	kubeletUnit = "kubelet.service"
	kubeletRoot = resource.DefaultKubeletRoot
)

// podNetwork describes the interfaces, rules and routes that the Pod network may leave on a host. They are removed with
// the runtime, once no Pod is running.
func podNetwork(in component.Context, h v1alpha1.Host) podnetwork.Leftovers {
	n := podnetwork.Leftovers{
		// These are the routes to other nodes. A host within the CIDR would lose the route to its own network.
		Ranges: lists.Filter(in.Cluster.Network.PodRanges, func(r string) bool { return !cluster.HasAddressIn(h, r) }),
		// Removes IPVS rules and ipsets.
		Cleanup: []string{bundle.ProgramPath("kubernetes"), "kube-proxy", "--cleanup"},
	}
	for _, one := range in.All {
		n.Links = append(n.Links, one.Links...)
		n.Tables = append(n.Tables, one.Tables...)
		n.Chains = append(n.Chains, one.Chains...)
	}
	return n
}

// cniDirectories returns the directories in which network plugins store their configuration and Pod address
// allocations.
func cniDirectories() []resource.Resource {
	return []resource.Resource{
		files.Directory{Path: facts.CNIDir, Purge: true}, files.Directory{Path: "/var/lib/cni", Purge: true},
	}
}

// earlierCNI returns resources that set aside the CNI configurations of an earlier cluster if the runtime would prefer
// them to this cluster's.
func earlierCNI(in component.Context, h v1alpha1.Host) (list []resource.Resource) {
	for _, file := range in.Hosts[h.Name].Kubernetes.EarlierCNI {
		runtimeReadsIt := slices.Contains([]string{".conf", ".conflist", ".json"}, path.Ext(file))
		inClusterFile := slices.ContainsFunc(in.Cluster.Files,
			func(f cluster.File) bool { return f.Path == file && !f.InOtherPool(h) })
		if runtimeReadsIt && !inClusterFile && file < facts.FirstCNI && in.Cluster.Network.Plugin != v1alpha1.NoPlugin {
			list = append(list, files.SetAside{Path: file})
		}
	}
	return list
}
