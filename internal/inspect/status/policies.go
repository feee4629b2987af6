package status

import (
	"context"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// queryPolicies returns the NetworkPolicies, or the reason why the query failed. It returns neither without an API.
func (v *statusData) queryPolicies(ctx context.Context, s *engine.Session) (found *kubeapi.Policies, failure string) {
	if v.apiHost == "" {
		return nil, ""
	}
	report := kubeapi.PoliciesReport{API: v.apiOfHost(), Hosts: cluster.Names(v.cluster.Hosts)}
	found = &kubeapi.Policies{}
	if failure = v.queryReports(ctx, s, []resource.Report{report}).Get(report, found); failure != "" {
		return nil, failure
	}
	return found, ""
}

// addPolicyFindings reports NetworkPolicies that are not enforced, and rules that have outlived their enforcer.
func (c *checker) addPolicyFindings() {
	if c.noPolicies != "" {
		c.unchecked.add(c.noPolicies, "NetworkPolicies")
	}
	if c.policies == nil {
		return
	}

	found := *c.policies
	if c.cluster.Enforcer() == cluster.BuiltInEnforcer {
		c.addUnprotectedNodesFinding(found)
		return
	}
	if found.BuiltIn { // the cluster file has not been applied yet
		return
	}
	c.addLeftoverRulesFindings()
	if c.cluster.Enforcer() == cluster.NoEnforcer && !found.Calico {
		c.addUnenforcedFinding(found)
	}
}

// addUnenforcedFinding reports a cluster without an enforcer. That is an error only while policies await a decision.
func (c *checker) addUnenforcedFinding(found kubeapi.Policies) {
	const decide = `Run "kubewright plan", which shows how to enforce them. To opt out, set network.policy: false`
	switch optsOut := c.cluster.Network.DeclinesPolicies(); {
	case optsOut && found.Count == 0:
	case optsOut:
		c.warn(condition.PolicyUnenforced, "", policy.Unenforced(found)+", because network.policy is false",
			"Remove that field and apply, unless you run your own policy controller")
	case found.Count == 0:
		c.warn(condition.PolicyUnenforced, "", "NetworkPolicies are not enforced yet; the cluster has none", decide)
	default:
		c.fail(condition.DormantPolicies, "", policy.Unenforced(found), decide)
	}
}

// addUnprotectedNodesFinding reports the nodes that cannot run the built-in enforcer, if the cluster has policies.
func (c *checker) addUnprotectedNodesFinding(found kubeapi.Policies) {
	if found.Count > 0 && len(found.OtherNodes) > 0 {
		c.fail(condition.PolicyUnenforced, "", policy.Unprotected(found.OtherNodes), policy.ProtectNodes)
	}
}

// addLeftoverRulesFindings reports the nodes on which turning off the built-in enforcer has not finished.
func (c *checker) addLeftoverRulesFindings() {
	var nodes []string
	for _, h := range c.cluster.Nodes() {
		if c.hosts[h.Name].Kubernetes.PolicyRules {
			nodes = append(nodes, h.Name)
		}
	}
	if len(nodes) > 0 {
		c.fail(condition.PolicyRulesLeft, "", "new Pods may have no network on "+words.List(nodes, 5)+
			": the rules of NetworkPolicies remain although their enforcer is removed", applyRepairs)
	}
}
