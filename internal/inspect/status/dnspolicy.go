package status

import (
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const dnsPolicyRemedy = "Add a NetworkPolicy in kube-system for the Pods with the label k8s-app=kube-dns. It must " +
	"admit port 53 over UDP and TCP, and let them reach the API servers and their upstream name servers"

// addDNSPolicyFinding reports NetworkPolicies that let no Pod query CoreDNS. The probes can miss that, because CoreDNS
// stays ready, and no Pod may be left to probe from.
func (c *checker) addDNSPolicyFinding() {
	// Other enforcers have policy types of their own, and a DNS cache may reach CoreDNS from the same node.
	podsQueryCoreDNS := !c.cluster.Addons.CoreDNS.Disabled && !c.cluster.Addons.NodeLocalDNS.Enabled &&
		len(c.cluster.Cluster.Kubelet.ClusterDNS) == 0
	dns := c.probes.targets.DNS
	if c.cluster.Enforcer() == cluster.BuiltInEnforcer && podsQueryCoreDNS && dns.Access == kube.Closed {
		c.fail(condition.BlockedByPolicy, "", "Pods cannot resolve names: "+dns.String(), dnsPolicyRemedy)
	}
}

// withDNSPolicies adds the NetworkPolicies that restrict CoreDNS to the finding about a failed lookup. If they admit
// only some Pods, the failure may be intended, and is only a warning.
func (v *statusData) withDNSPolicies(f plan.Finding) plan.Finding {
	dns := v.probes.targets.DNS
	if len(dns.Policies) == 0 || v.cluster.Enforcer() == cluster.NoEnforcer {
		return f
	}

	f.Message += "; " + dns.String()
	if dns.Access != kube.OpenToAll {
		f.Cause = condition.BlockedByPolicy
		f.Remedy = dnsPolicyRemedy
	}
	if dns.Access == kube.OpenToSome {
		f.Severity = plan.Warning
	}
	return f
}
