package hostprep

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

// checkNetfilter reports the netfilter modules that a node needs and lacks. It blocks a new node if the Pod network or
// Services depend on them, and warns otherwise.
func checkNetfilter(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if !c.IsNode(h) {
		return nil
	}
	users := map[string][]string{}
	use := func(user string, modules ...string) {
		for _, m := range modules {
			users[m] = append(users[m], user)
		}
	}

	if c.Network.Plugin == v1alpha1.Calico {
		use("Calico", facts.NftCompat, facts.IPSet)
	}
	switch mode := c.ProxyMode(); {
	case c.KubeProxy.Disabled:
	case mode == v1alpha1.IPVS:
		use("kube-proxy", facts.NftCompat, facts.IPSet)
	case mode != v1alpha1.NFTables:
		use("kube-proxy", facts.NftCompat)
	}

	var list []plan.Finding
	for _, m := range f.MissingModules {
		finding := plan.Finding{Reason: condition.NotSupported, Remedy: "Install the modules for the running kernel"}
		if f.Packages == "dnf" {
			finding.Remedy = "Run \"" + kernel.InstallExtraModules + "\""
		}
		if len(users[m]) > 0 && f.Identity.Cluster == "" {
			finding.Reason = condition.ModuleMissing
			finding.Blocks = true
			finding.Loss = "Pods on this node may be unreachable"
		}

		if m == facts.NftCompat {
			use("host ports", m) // the portmap plugin calls iptables
		}
		if len(users[m]) > 0 {
			finding.Message = "the kernel module " + m + " is missing, so " + strings.Join(users[m], " and ") +
				" cannot work"
			list = append(list, finding)
		}
	}
	return list
}

// harmlessOn explains why a host works without the parameter. It returns "" if the host requires the parameter.
func (q parameter) harmlessOn(c *cluster.Cluster, h v1alpha1.Host) string {
	if q.module == "br_netfilter" && !c.IsNode(h) && slices.Contains(parameters, q) { // not from the cluster file
		return "only nodes need it"
	}
	return q.harmless
}
