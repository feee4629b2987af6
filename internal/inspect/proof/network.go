package proof

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// AwaitNetwork waits up to timing.Recovery until a new Pod starts and reaches the cluster on each node. It returns the
// verdicts in the order of the nodes.
func (t *Tester) AwaitNetwork(ctx context.Context, nodes []string) []Verdict {
	expected := expectation{checks: []facts.ProofCheck{facts.CheckNode, facts.CheckStart}}
	traffic := []facts.ProofCheck{facts.CheckPeerIPv4, facts.CheckPeerIPv6, facts.CheckInbound, facts.CheckService,
		facts.CheckDNS}
	expected.checks = append(expected.checks, traffic...)
	peers, _ := t.systemTargets(ctx, anyControlPlane) // the tests below report an outage of the API

	verdicts := make([]Verdict, len(nodes))
	start := time.Now()
	var tests sync.WaitGroup
	for i, node := range nodes {
		tests.Go(func() {
			for {
				v := judge(t.Test(ctx, node), expected)
				if v.Failed() && slices.Contains(traffic, v.Check) && restrictsTestPods(peers) {
					v.Inconclusive = true
					v.Message += "; a NetworkPolicy in kube-system may forbid that"
				}
				verdicts[i] = v
				retry := v.isConclusiveFailure() && time.Since(start) < timing.Recovery
				if !retry || resource.Sleep(ctx, retryPause) != nil {
					return
				}
			}
		})
	}

	tests.Wait()
	return verdicts
}
