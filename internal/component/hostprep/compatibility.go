package hostprep

import (
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// checkNft warns if a node's rules crash the nft in the built images of kube-proxy and flannel, which is the same as
// that of the host tools. Upstream's images have their own.
func checkNft(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	c := in.Cluster
	usesNft := c.ProxyMode() == v1alpha1.NFTables && (!c.KubeProxy.Disabled || c.Network.Plugin == v1alpha1.Flannel)
	if !f.NftCrashes || !usesNft || !c.IsNode(h) || in.BundleOf(h).Pulled() {
		return nil
	}
	return []plan.Finding{{Reason: condition.NftCrashes,
		Message: "kube-proxy and flannel cannot update their rules: their nft ends with a segmentation fault on a " +
			"set or map that the host's nft " + f.NftVersion + " wrote",
		Remedy: `Look for "type" in sets and maps, and for "vmap {", in "nft list ruleset". In the table ` +
			`kubewright_dns, "kubewright apply" repairs it. In your own tables, use "typeof" and separate rules ` +
			`instead, or set kubeProxy.mode: iptables`}}
}

// checkAppArmor warns if the runtime's default profile has no rules for stacked labels. containerd has them since
// v2.4.3 (contrib/apparmor/template.go).
func checkAppArmor(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if !f.AppArmorStacks || !in.Cluster.IsNode(h) {
		return nil
	}
	containerd, _ := in.BundleOf(h).Program("containerd")
	if in.Cluster.RuntimeOf(h).Name == v1alpha1.Containerd && semver.Compare(containerd.Version, "v2.4.3") >= 0 {
		return nil
	}
	return []plan.Finding{{
		Message: `programs in containers may hang or crash: on this host, the runtime's AppArmor profile can deny ` +
			`signals between their processes ("dmesg" then shows DENIED with "//&unconfined")`,
		Remedy: `Use containerd v2.4.3 or newer, or set kernel.apparmor_restrict_unprivileged_unconfined: "0" in ` +
			`hostPreparation.sysctls. If the host already runs Pods, reboot it after the apply`}}
}

// checkGlibc blocks a host on which the kubelet of a pulled bundle cannot start.
func checkGlibc(in component.Context, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if !semver.IsValid("v"+f.Glibc) || !in.Cluster.HasKubelet(h) {
		return nil
	}
	kubelet, _ := in.BundleOf(h).Program(bundle.MemberName("kubernetes", "kubelet"))
	if semver.Compare("v"+f.Glibc, "v"+kubelet.Glibc) >= 0 {
		return nil
	}
	return []plan.Finding{{Severity: plan.Error,
		Message: "upstream's kubelet needs glibc " + kubelet.Glibc + ", but the host has " + f.Glibc,
		Remedy:  `Upgrade the distribution, or use "kubewright bundle build", whose kubelet needs no glibc`}}
}
