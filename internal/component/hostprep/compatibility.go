package hostprep

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// checkNft warns if a node's rules crash the nft in the built images of kube-proxy and flannel, which is the same as
// that of the host tools. Upstream's images have their own.
func checkNft(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	c := in.Cluster
	used := c.ProxyMode() == v1alpha1.NFTables && (!c.KubeProxy.Disabled || c.Network.Plugin == v1alpha1.Flannel)
	if !f.NftCrashes || !used || !c.IsNode(h) || in.BundleOf(h).Pulled() {
		return nil
	}
	return []plan.Finding{{Reason: condition.NftCrashes,
		Message: "kube-proxy and flannel cannot update their rules: their nft ends with a segmentation fault on a " +
			"set or map that the host's nft " + f.NftVersion + " wrote",
		Remedy: `Look for "type" in sets and maps, and for "vmap {", in "nft list ruleset". In the table ` +
			`kubewright_dns, "kubewright apply" repairs it. In your own tables, use "typeof" and separate rules ` +
			`instead, or set kubeProxy.mode: iptables`}}
}
