package operation

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// maxTestedNodes limits the nodes on which a network from a manifest or chart is tested with new Pods.
const maxTestedNodes = 5

// verifyProvidedNetwork starts new Pods to test a network plugin that a manifest or chart provides. Only new Pods show
// the fault, because with a wrong setting the plugin's agents can stay ready and the existing Pods stay connected.
func (a Apply) verifyProvidedNetwork(ctx context.Context, s *engine.Session, changed map[string]bool) error {
	hosts, _ := s.FileHosts()
	c := inventory.WithInternalAddresses(s.Cluster(), hosts)
	nodes := a.nodesToTest(c, hosts, changed, s.Revisions().Log().Latest().Result)
	if len(nodes) == 0 {
		return nil
	}
	verdicts := proof.NewTester(s.Fleet(), c, hosts).AwaitNetwork(ctx, nodes)
	if ctx.Err() != nil {
		return ctx.Err()
	}

	var failed []plan.Finding
	for i, verdict := range verdicts {
		switch {
		case !verdict.Failed(): // the node has passed
		case verdict.Inconclusive, s.Allowed().AcceptsRegression(nodes[i]):
			// The test has no clear result, or the user accepts a failure on this node.
			s.Fleet().Event(event.Event{Kind: event.Warning, Host: nodes[i],
				Message: "the Pod network is not proven on " + nodes[i] + ": " + verdict.Message})
		default:
			failed = append(failed, plan.NewFinding(plan.Error, nodes[i], verdict.Condition,
				`Check the settings and the ports of the entry with "provides: network"`))
		}
	}

	if len(failed) == 0 {
		return nil
	}
	return &status.PodNetworkError{Findings: failed, Waited: timing.Recovery}
}

// nodesToTest returns the nodes for verifyProvidedNetwork, preferring the changed ones. The latest revision is
// unfinished once a run changes anything, so only a run without changes after a successful one tests no node.
func (a Apply) nodesToTest(c *cluster.Cluster, hosts map[string]facts.Host, changed map[string]bool,
	latest history.Result) []string {
	if !c.Provided(v1alpha1.ProvidesNetwork) || latest == history.Succeeded {
		return nil
	}
	byChanged := map[bool][]string{}
	for _, h := range slices.Backward(c.Nodes()) { // workers and new hosts usually come last
		if hosts[h.Name].Kubernetes.Joined && (a.Limit == nil || slices.Contains(a.Limit, h.Name)) {
			byChanged[changed[h.Name]] = append(byChanged[changed[h.Name]], h.Name)
		}
	}
	nodes := slices.Concat(byChanged[true], byChanged[false])
	return nodes[:min(len(nodes), maxTestedNodes)]
}
