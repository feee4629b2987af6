package proof

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// ForgetCanceled removes the taints of canceled drains, and the pending proofs of hosts that only the given steps have
// changed. It keeps the checks that have failed or would fail now, so that a cancel erases no regression.
func (p *Prover) ForgetCanceled(ctx context.Context, steps ...plan.Key) {
	p.QueueDrains(ctx, nil) // an empty queue removes the taints
	record := p.record.current()

	notCanceled := func(step string) bool { return !slices.Contains(steps, plan.Key(step)) }
	for host, pending := range record.Pending {
		onlyCanceled := !slices.ContainsFunc(pending.Steps, notCanceled)
		if onlyCanceled && !pending.Failure.Failed() && !p.missesPods(ctx, host, pending) {
			p.store(ctx, host, nil)
		}
	}

	for host, stored := range record.Evictions {
		// If the API is unavailable, no workload counts as missing, and the record is dropped as the user requested.
		missing, _, _ := p.readMissing(ctx, host, stored.Workloads)
		if stored.Failure == "" && !slices.ContainsFunc(missing, missingWorkload.Lost) {
			p.storeEvictions(ctx, host, facts.Evictions{})
		}
	}
}

// missesPods reports whether a node is Ready, but lacks a Pod of its baseline. A node that is down shows nothing, and
// a user who cancels has given up on it.
func (p *Prover) missesPods(ctx context.Context, host string, pending facts.PendingProof) bool {
	if !slices.Contains(pending.Passed, facts.CheckReadyPods) {
		return false
	}
	r := Result{}
	state := p.tester.readNode(ctx, r, watching(host, pending))
	return r.passed(facts.CheckNode) && state.MissingDaemonSet.Failed()
}
