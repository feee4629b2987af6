package proof

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// provesPolicies reports whether the cluster is meant to enforce NetworkPolicies, as far as Kubewright knows.
func (t *Tester) provesPolicies() bool {
	e := t.cluster.Enforcer()
	return e == cluster.BuiltInEnforcer || e == cluster.CalicoEnforcer
}

// policyMode returns the mode that keeps a test Pod working under the user's NetworkPolicies.
func (t *Tester) policyMode() testpod.PolicyMode {
	if t.cluster.Enforcer() == cluster.NoEnforcer {
		return ""
	}
	return testpod.PolicyIfIsolated
}

// testPolicyFrom starts a second Pod beside a running test Pod, and adds to r whether its policy is enforced.
func (t *Tester) testPolicyFrom(ctx context.Context, r Result, s site, client testpod.Started) {
	server, stop := t.startPod(ctx,
		testpod.Start{Node: s.node, Image: s.image, Policy: testpod.PolicyAlways, Patience: s.patience})
	defer stop()
	if server.Failure.Failed() {
		r[facts.CheckPolicy] = untestedPolicy(condition.NotChecked, s.node, server.Failure.Message)
		return
	}
	r[facts.CheckPolicy] = t.testPolicy(ctx, s.node, client, server)
}

// testPolicy returns the reason why two running Pods do not prove that their node enforces the server's policy.
func (t *Tester) testPolicy(ctx context.Context, node string, client, server testpod.Started) condition.Condition {
	for _, pod := range []testpod.Started{server, client} {
		if why := pod.Policy.Missing; why != "" {
			return untestedPolicy(condition.Denied, node, "the test's own policy cannot be created: "+why)
		}
	}

	var result testpod.Enforced
	if err := t.query(ctx, node, podTime, testpod.Enforce{Client: client.UID, Server: server.Address},
		&result); err != nil {
		return untestedPolicy(condition.NotChecked, node, err.Error())
	}
	return judgePolicy(t.cluster.Enforcer(), node, server.Policy, result)
}

// judgePolicy returns the zero condition if a result proves enforcement. A failure that other policies can explain has
// the reason Denied, which makes it inconclusive. Any other failure has the node as its peer.
func judgePolicy(e cluster.Enforcer, node string, policy testpod.PolicyState, r testpod.Enforced) condition.Condition {
	var failure condition.Condition
	switch {
	case r.AllowedFailure != "":
		failure = condition.Newf(condition.ConnectionFailed, "",
			"a connection between two new Pods on %s fails although a NetworkPolicy allows it: %s", node,
			r.AllowedFailure)
	case !r.DeniedPasses:
		return condition.Condition{}
	case len(policy.OpenedBy) > 0:
		return untestedPolicy(condition.Denied, node, "the test's denied connection may be allowed by "+
			kube.DescribePolicies(policy.OpenedBy)+"; exclude Pods with the label "+testpod.Label+" there")
	default:
		failure = condition.Newf(condition.PolicyUnenforced, "",
			"a new NetworkPolicy is not enforced on %s: a denied connection succeeds", node)
	}

	if e == cluster.CalicoEnforcer {
		return condition.New(condition.Denied, "", failure.Message+"; one of Calico's own policies may cause that")
	}
	return failure.WithPeers(node)
}

func untestedPolicy(reason condition.Reason, node, why string) condition.Condition {
	return condition.Newf(reason, "", "NetworkPolicies could not be tested on %s: %s", node, why)
}

// enforcerRemedy returns the remedy for a node on which the built-in enforcer fails the test.
func enforcerRemedy(node string) string {
	selector := "-l k8s-app=kubewright-policy --field-selector spec.nodeName=" + node
	return enforcerLog(node) + `To restart it, run "kubectl -n kube-system delete pod ` + selector + `"`
}

func enforcerLog(node string) string {
	return `Read the enforcer's log with "kubewright logs ` + node + ` kubewright-policy". `
}

// explainLookup adds the NetworkPolicies that restrict queries to CoreDNS to a failed lookup. If they admit only some
// Pods, the failure may be intended, and becomes inconclusive.
func (t *Tester) explainLookup(failure condition.Condition, dns kubeapi.DNSAccess) condition.Condition {
	if len(dns.Policies) == 0 || t.cluster.Enforcer() == cluster.NoEnforcer {
		return failure
	}
	failure.Message += "; " + dns.String()
	if dns.Access == kube.OpenToSome {
		failure.Reason = condition.Denied
	}
	return failure
}

// PolicySurvey counts the nodes that passed and failed the test of NetworkPolicies. Its JSON fields are stable.
type PolicySurvey struct {
	Passed int `json:"passed"`
	Failed int `json:"failed"`
}

// policyVerdict returns the failure of the test of NetworkPolicies.
func (r Result) policyVerdict() Verdict {
	return judge(r, expectation{checks: []facts.ProofCheck{facts.CheckPolicy}})
}

// addPolicy counts a node's test of NetworkPolicies, if it was made, and adds its finding. restartsEnforcer is true if
// the next apply restarts the enforcer there.
func (s *Survey) addPolicy(node string, r Result, restartsEnforcer bool) {
	remedy := enforcerRemedy(node)
	if restartsEnforcer {
		remedy = enforcerLog(node) + applyRestarts
	}

	switch v := r.policyVerdict(); {
	case r.passed(facts.CheckPolicy):
		s.Policies.Passed++
	case v.Inconclusive:
		s.addUnknown(node, v.Condition)
	case v.Failed():
		s.Policies.Failed++
		s.Findings = append(s.Findings, plan.NewFinding(plan.Error, node, v.Condition, remedy))
	}
}

// PoliciesText returns a summary, such as "enforced on 4 of 5 nodes, 1 failed". s.Policies must not be nil.
func (s Survey) PoliciesText() string {
	text := fmt.Sprintf("enforced on %d of %s", s.Policies.Passed, words.Count(s.Nodes, "node"))
	if s.Policies.Failed > 0 {
		text += fmt.Sprintf(", %d failed", s.Policies.Failed)
	}
	return text + untestedText(s.Nodes-s.Policies.Passed-s.Policies.Failed)
}
