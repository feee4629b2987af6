package proof

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// checkWorkloads runs a run.WorkloadsProof: it waits for the evicted workloads, and then for the host's own Pods, which
// may depend on them. final is true for the check at the end of the command. During a rollback, only that check fails
// because of workloads that were broken before the rollback.
func (p *Prover) checkWorkloads(ctx context.Context, c run.Proof, final bool) run.Verdict {
	began := time.Now()
	lenient := p.rollsBack() && !final
	evicted := p.checkEvicted(ctx, c.Host, lenient && p.damageRemains())
	if ctx.Err() != nil {
		return run.Verdict{Err: ctx.Err()}
	}

	if evicted.state == allBack {
		// Restart the deadline: Pods that depend on the evicted workloads could not recover before now.
		began = time.Now()
	}
	err := p.checkOwnPods(ctx, c, began, evicted, lenient)
	if err != nil && ctx.Err() == nil && evicted.state == allBack {
		p.recordon(ctx, c)
	}
	// If workloads are missing but nothing has failed yet, leave the verdict to the final check.
	if evicted.state != allBack && evicted.err == nil && err == nil {
		p.postponed.Store(c.Host, true)
	}
	return run.Verdict{Err: errors.Join(err, evicted.err), LostWorkloads: evicted.err != nil}
}

// checkOwnPods checks the Pods that stayed on a host, and its DaemonSets, if the host has passed its run.HostProof. The
// deadline counts from began. lenient is true during a rollback, before its final check.
func (p *Prover) checkOwnPods(ctx context.Context, c run.Proof, began time.Time, evicted evictedOutcome,
	lenient bool) error {
	s := p.hosts[c.Host]
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	hostProof := s.hostPassed
	pending, exists := p.record.current().Pending[c.Host]
	if !exists || hostProof == nil {
		return nil
	}

	// Unready Pods are excused for now in two cases. Pods that were broken before a rollback may recover only once all
	// hosts are rolled back, and the Pods of a node that is still drained may recover only after its uncordon.
	brokenBeforeRollback := lenient && failedOnPods(p.rollback.Pending[c.Host])
	mayNeedUncordon := evicted.state == awaitUncordon && !pending.Failure.Failed()
	excusesUnready := brokenBeforeRollback || mayNeedUncordon
	pods := p.await(ctx, s, &pending, scope{checks: lists.Filter(pending.Passed, concernsPods), began: began,
		watchFrom: hostProof.settledAt, impatient: excusesUnready})

	// Check the settings a second time, because another program may have needed a moment to change one back.
	if !pods.Failed() && hostProof.result.passed(facts.CheckStart) {
		pods.Condition = p.reverted(ctx, s.name, slices.Concat(c.Settings, s.settings))
	}

	excused := excusesUnready && pods.Check == facts.CheckReadyPods
	switch failure := p.regressionOf(s, pending, pods); {
	case ctx.Err() != nil:
		return ctx.Err()
	case failure == nil:
		p.pass(ctx, s, pending.Canary, *hostProof, pods)
	case !excused:
		return p.fail(ctx, s, failure)
	case brokenBeforeRollback:
		p.store(ctx, s.name, &failure.PendingProof)
		p.postponed.Store(s.name, true)
		s.changedAt = time.Now() // after a recent change, the final check gives the Pods their full time to recover
	default: // the Pods may need the uncordon, so the check stays pending
	}
	return nil
}

// concernsPods reports whether a check belongs to a run.WorkloadsProof. The readiness of Pods means nothing on a node
// that is not Ready.
func concernsPods(c facts.ProofCheck) bool {
	return c == facts.CheckNode || c == facts.CheckPressure || c == facts.CheckReadyPods
}

// recordon keeps new Pods off a drained host that has failed after its uncordon.
func (p *Prover) recordon(ctx context.Context, c run.Proof) {
	if c.Step == nil || !slices.Contains(c.Steps, plan.DrainKey) {
		return
	}

	// Only the uncordon after a reboot uses drain.BackInService.
	reboots := slices.ContainsFunc(c.Step.Resources, func(r resource.Resource) bool {
		_, ok := r.(drain.BackInService)
		return ok
	})
	err := p.tester.queryAPI(ctx, anyControlPlane, queryTime, new(bool), func(api kubeapi.API) drain.Recordon {
		return drain.Recordon{API: api, Node: c.Host, Reboot: reboots}
	})
	if err != nil {
		p.warn(c.Host, "%s has failed its test, but cannot be cordoned again: %v", c.Host, err)
		return
	}
	p.warn(c.Host, "%s is cordoned again, because it has failed its test", c.Host)
}
