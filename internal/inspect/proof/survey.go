package proof

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// maxParallelTests limits the test Pods that a survey runs at the same time.
const maxParallelTests = 16

// Survey is the result of testing all nodes. Its JSON fields are stable.
type Survey struct {
	// Nodes counts the nodes in the cluster file. Those that neither passed nor failed could not be tested.
	Nodes  int `json:"nodes"`
	Passed int `json:"passed"`
	Failed int `json:"failed"`
	// Cluster is the result for a new Deployment and Service: "passed", "failed" or "untested".
	Cluster string `json:"cluster"`
	// ServiceNodes is the number of nodes that were to connect to that Service. In a large cluster, they are a sample.
	ServiceNodes int `json:"serviceNodes"`
	// Policies is nil unless the built-in enforcer or Calico is meant to enforce NetworkPolicies.
	Policies *PolicySurvey  `json:"policies,omitempty"`
	Findings []plan.Finding `json:"-"`
}

// Survey tests the given nodes, and then the cluster. Each failure becomes a finding, whose reason is NotChecked if the
// test was inconclusive.
func (t *Tester) Survey(ctx context.Context, nodes []string) Survey {
	survey := Survey{Nodes: len(t.cluster.Nodes()), Cluster: "untested"}
	var more []podProof
	if t.provesPolicies() {
		survey.Policies = &PolicySurvey{}
		more = append(more, t.testPolicyFrom)
	}

	results := make([]Result, len(nodes))
	forEachNode(nodes, func(i int) { results[i] = t.Test(ctx, nodes[i], more...) })
	if len(nodes) == 0 {
		return survey
	}

	unchanged := func(string) bool { return false }
	covered := t.newCoverage(unchanged, int(time.Now().Unix())) // the next survey has another sample
	clusterVerdict := t.surveyCluster(ctx, covered)
	survey.ServiceNodes = len(covered.nodes)

	restarts := make([]restarts, len(nodes))
	forEachNode(nodes, func(i int) { restarts[i] = t.recordResults(ctx, nodes[i], results[i], covered) })
	for i, node := range nodes {
		survey.addPolicy(node, results[i], restarts[i].enforcer)
		var service Verdict
		if covered.blamesNode(node) {
			service = covered.results[node].Verdict
		}
		survey.addNode(node, results[i].Verdict(), service, restarts[i].proxy)
	}
	survey.addCluster(clusterVerdict, covered)
	return survey
}

// forEachNode calls test with the index of each node, for several nodes at the same time.
func forEachNode(nodes []string, test func(i int)) {
	var tests errgroup.Group
	tests.SetLimit(maxParallelTests)
	for i := range nodes {
		tests.Go(func() error {
			test(i)
			return nil
		})
	}
	_ = tests.Wait() // no test returns an error
}

func (t *Tester) surveyCluster(ctx context.Context, covered *coverage) Verdict {
	announceNothing := func(Verdict) {}
	v := t.awaitService(ctx, withoutPolicy(checks()), covered, timing.Patience, announceNothing)
	// A survey does not know whether the NodePort ever worked, so a network policy may block it on purpose.
	if v.Check == facts.CheckNodePort && t.mayFilter(ctx) {
		return inconclusive(condition.New(condition.Denied, "", v.Message+"; a network policy may forbid that"))
	}
	return v
}

// addNode counts a node, given the verdicts of its test Pod and of its connection to the new Service.
// restartsProxy is true if the next apply restarts kube-proxy there.
func (s *Survey) addNode(node string, pod, service Verdict, restartsProxy bool) {
	v := pod
	if service.Failed() && !pod.isConclusiveFailure() && (!pod.Failed() || !service.Inconclusive) {
		v = service
		v.Condition = v.Prefixed("it cannot reach a new Service: ")
	}

	remedy := `Run "kubewright doctor" to look for the cause; "kubewright node cordon ` + node +
		`" keeps new Pods away meanwhile`
	if restartsProxy {
		remedy = `Read the log of kube-proxy with "kubewright logs ` + node + ` kube-proxy". ` + applyRestarts
	}

	switch {
	case !v.Failed():
		s.Passed++
	case v.Inconclusive:
		s.addUnknown(node, v.Prefixed("the node could not be tested: "))
	default:
		s.Failed++
		s.Findings = append(s.Findings,
			plan.NewFinding(plan.Error, node, v.Prefixed("the node failed its test: "), remedy))
	}
}

// addUnknown adds the finding for a test that an obstacle has prevented.
func (s *Survey) addUnknown(node string, obstacle condition.Condition) {
	finding := plan.NewFinding(plan.Error, node, condition.New(condition.NotChecked, "", obstacle.Message),
		"Remove that obstacle, then run the command again")
	if obstacle.Reason != condition.NotChecked {
		finding.Cause = obstacle.Reason
	}
	s.Findings = append(s.Findings, finding)
}

func (s *Survey) addCluster(v Verdict, covered *coverage) {
	someNodesFail := covered.failure().Failed() && slices.ContainsFunc(covered.remaining(), covered.blamesNode)
	switch {
	case !v.Failed():
		s.Cluster = "passed"
	case v.Inconclusive:
		s.addUnknown("", v.Prefixed("a new Service could not be tested: "))
	case v.Check == facts.CheckService && someNodesFail: // these nodes have their own findings
		s.Cluster = "failed"
	default:
		s.Cluster = "failed"
		s.Findings = append(s.Findings, plan.NewFinding(plan.Error, "",
			v.Prefixed("new workloads do not work: "), `Run "kubewright doctor" to look for the cause. New workloads `+
				"need the controller manager, the scheduler, the cluster DNS, and kube-proxy or a replacement"))
	}
}

// Text returns a summary, such as "3 of 5 nodes passed, 1 could not be tested".
func (s Survey) Text() string {
	return fmt.Sprintf("%d of %s passed", s.Passed, words.Count(s.Nodes, "node")) +
		untestedText(s.Nodes-s.Passed-s.Failed)
}

// ServiceText returns the result for the new Service, such as "passed (tested from 64 of 500 nodes)".
func (s Survey) ServiceText() string { return s.Cluster + describeSample(s.ServiceNodes, s.Nodes) }

func untestedText(nodes int) string {
	if nodes <= 0 {
		return ""
	}
	return fmt.Sprintf(", %d could not be tested", nodes)
}
