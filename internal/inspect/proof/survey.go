package proof

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// maxParallelTests limits the test Pods that a survey runs at the same time.
const maxParallelTests = 16

const removeObstacle = "Remove that obstacle, then run the command again"

// Survey is the result of testing all nodes. Its JSON fields are stable.
type Survey struct {
	// Nodes counts the nodes in the cluster file. Those that neither passed nor failed could not be tested.
	Nodes  int `json:"nodes"`
	Passed int `json:"passed"`
	Failed int `json:"failed"`
	// Cluster is the result for a new Deployment and Service: "passed", "failed" or "untested".
	Cluster string `json:"cluster"`
	// Policies is nil unless the built-in enforcer or Calico is meant to enforce NetworkPolicies.
	Policies *PolicySurvey  `json:"policies,omitempty"`
	Findings []plan.Finding `json:"-"`
}

// Survey tests the given nodes, and then the cluster. Each failure becomes a finding: an error, or a warning if the
// test was inconclusive.
func (t *Tester) Survey(ctx context.Context, nodes []string) Survey {
	survey := Survey{Nodes: len(t.cluster.Nodes())}
	var more []podCheck
	if t.provesPolicies() {
		survey.Policies = &PolicySurvey{}
		more = append(more, t.testPolicyFrom)
	}

	results := make([]Result, len(nodes))
	var tests errgroup.Group
	tests.SetLimit(maxParallelTests)
	for i, node := range nodes {
		tests.Go(func() error {
			results[i] = t.Test(ctx, node, more...)
			return nil
		})
	}

	_ = tests.Wait() // the results hold the failures
	for i, node := range nodes {
		survey.addPolicy(node, results[i])
		switch v := results[i].Verdict(); {
		case !v.Failed():
			survey.Passed++
		case v.Inconclusive:
			survey.Findings = append(survey.Findings, plan.NewFinding(plan.SeverityWarning, node,
				v.Prefixed("the node could not be tested: "), removeObstacle))
		default:
			survey.Failed++
			survey.Findings = append(survey.Findings, plan.NewFinding(plan.SeverityError, node,
				v.Prefixed("the node failed its test: "), `Run "kubewright doctor" to look for the cause; `+
					`"kubewright node cordon `+node+`" keeps new Pods away meanwhile`))
		}
	}

	survey.Cluster = "untested"
	if len(nodes) > 0 {
		announceNothing := func(Verdict) {}
		v := t.awaitService(ctx, withoutPolicy(checks()), timing.Patience, announceNothing)
		// A survey does not know whether the NodePort ever worked, so a network policy may block it on purpose.
		if v.Check == facts.CheckNodePort && t.mayFilter(ctx) {
			v = inconclusive(condition.New(condition.Denied, "", v.Message+"; a network policy may forbid that"))
		}
		survey.addCluster(v)
	}
	return survey
}

func (s *Survey) addCluster(v Verdict) {
	switch {
	case !v.Failed():
		s.Cluster = "passed"
	case v.Inconclusive:
		s.Findings = append(s.Findings, plan.NewFinding(plan.SeverityWarning, "",
			v.Prefixed("a new Service could not be tested: "), removeObstacle))
	default:
		s.Cluster = "failed"
		s.Findings = append(s.Findings, plan.NewFinding(plan.SeverityError, "",
			v.Prefixed("new workloads do not work: "), `Run "kubewright doctor" to look for the cause. New workloads `+
				"need the controller manager, the scheduler, the cluster DNS, and kube-proxy or a replacement"))
	}
}

// Text returns a summary, such as "3 of 5 nodes passed, 1 could not be tested".
func (s Survey) Text() string {
	return fmt.Sprintf("%d of %s passed", s.Passed, words.Count(s.Nodes, "node")) +
		untestedText(s.Nodes-s.Passed-s.Failed)
}

func untestedText(nodes int) string {
	if nodes <= 0 {
		return ""
	}
	return fmt.Sprintf(", %d could not be tested", nodes)
}
