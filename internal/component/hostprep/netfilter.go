package hostprep

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// checkNetfilter reports the netfilter modules that a node needs and lacks. It blocks a new node if the Pod network,
// NetworkPolicies or Services depend on them, and warns otherwise.
func checkNetfilter(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) []plan.Finding {
	if !c.IsNode(h) {
		return nil
	}
	neededBy := map[string][]string{} // the components that need each module
	use := func(user string, modules ...string) {
		for _, module := range modules {
			neededBy[module] = append(neededBy[module], user)
		}
	}

	if c.Network.Plugin == v1alpha1.Calico {
		use("Calico", facts.NftCompat, facts.IPSet)
	}
	if c.Enforcer() == cluster.BuiltInEnforcer {
		use("the enforcement of NetworkPolicies (network.policy)", facts.PolicyModules()...)
	}
	switch mode := c.ProxyMode(); {
	case c.KubeProxy.Disabled: // needs no modules
	case mode == v1alpha1.IPVS:
		use("kube-proxy", facts.NftCompat, facts.IPSet)
	case mode != v1alpha1.NFTables:
		use("kube-proxy", facts.NftCompat)
	}

	var list []plan.Finding
	for _, module := range f.MissingModules {
		finding := plan.Finding{Reason: condition.NotSupported, Remedy: "Install the modules for the running kernel"}
		if f.Packages == "dnf" {
			finding.Remedy = "Run \"" + kernel.InstallExtraModules + "\""
		}
		isNewHost := f.Identity.Cluster == ""
		if len(neededBy[module]) > 0 && isNewHost {
			finding.Reason = condition.ModuleMissing
			finding.Severity = plan.Error
			finding.Loss = "Pods on this node may be unreachable"
			if slices.Contains(facts.PolicyModules(), module) {
				finding.Loss = "NetworkPolicies do not protect the Pods on this node"
			}
		}

		// Host ports are added only now, so that they alone never block a node.
		if module == facts.NftCompat {
			use("host ports", module) // the portmap plugin calls iptables
		}
		if len(neededBy[module]) > 0 {
			finding.Message = "the kernel module " + module + " is missing, so " +
				strings.Join(neededBy[module], " and ") + " cannot work"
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
