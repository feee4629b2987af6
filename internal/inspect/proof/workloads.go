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
	"github.com/kubewright/kubewright/internal/resource/drain"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// checkWorkloads runs a run.WorkloadsCheck: it waits for the evicted workloads, and then for the host's own Pods, which
// may depend on them. Only the final check of a rollback judges earlier damage.
func (p *Checker) checkWorkloads(ctx context.Context, c run.Check, final bool) run.Verdict {
	began := time.Now()
	lenient := p.rollsBack() && !final
	evicted := p.checkEvicted(ctx, c.Host, lenient && p.damageRemains())
	if ctx.Err() != nil {
		return run.Verdict{Err: ctx.Err()}
	}

	if evicted.state == allBack { // Pods that depend on them could not recover any earlier
		began = time.Now()
	}
	err := p.checkOwnPods(ctx, c, began, evicted, lenient)
	if err != nil && ctx.Err() == nil && evicted.state == allBack {
		p.recordon(ctx, c)
	}
	// Workloads are missing, but nothing has failed yet. Settle decides at the end.
	if evicted.state != allBack && evicted.err == nil && err == nil {
		p.postponed.Store(c.Host, true)
	}
	return run.Verdict{Err: errors.Join(err, evicted.err), LostWorkloads: evicted.err != nil}
}

// checkOwnPods checks the Pods that stayed on a host, and its DaemonSets, if the host has passed its run.HostCheck. The
// deadline counts from began. lenient is true during a rollback, before its final check.
func (p *Checker) checkOwnPods(ctx context.Context, c run.Check, began time.Time, evicted evictedOutcome,
	lenient bool) error {
	s := p.hosts[c.Host]
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	hostCheck := s.hostPassed
	pending, exists := p.record.current().Pending[c.Host]
	if !exists || hostCheck == nil {
		return nil
	}

	// These Pods may recover only after a rollback of all hosts, or after an uncordon that is not part of this run.
	earlierDamage := lenient && failedOnPods(p.rollback.Pending[c.Host])
	mayNeedNode := evicted.state == awaitUncordon && !pending.Failure.Failed()
	pods := p.await(ctx, s, &pending, scope{checks: lists.Filter(pending.Passed, concernsPods), began: began,
		watchFrom: hostCheck.began, impatient: earlierDamage || mayNeedNode})
	if !pods.Failed() &&
		hostCheck.result.passed(facts.CheckStart) { // another program may need a moment to undo a setting
		pods.Condition = p.reverted(ctx, s.name, slices.Concat(c.Settings, s.settings))
	}

	switch failure := p.regressionOf(s, pending, pods); {
	case ctx.Err() != nil:
		return ctx.Err()
	case failure == nil:
		p.pass(ctx, s, pending.Canary, *hostCheck, pods)
	case pods.Check != facts.CheckReadyPods, !earlierDamage && !mayNeedNode: // only unready Pods can be excused
		return p.fail(ctx, s, failure)
	case earlierDamage:
		p.store(ctx, s.name, &failure.PendingProof)
		p.postponed.Store(s.name, true)
		s.changed = time.Now() // the final check gives the Pods their full time
	default: // the Pods may need the uncordon, so the check stays pending
	}
	return nil
}

// concernsPods reports whether a check belongs to a run.WorkloadsCheck. The readiness of Pods means nothing on a node
// that is not Ready.
func concernsPods(c facts.ProofCheck) bool {
	return c == facts.CheckNode || c == facts.CheckPressure || c == facts.CheckReadyPods
}

// recordon keeps new Pods off a drained host that has failed after its uncordon.
func (p *Checker) recordon(ctx context.Context, c run.Check) {
	if c.Step == nil || !slices.Contains(c.Steps, plan.DrainKey) {
		return
	}

	reboots := slices.ContainsFunc(c.Step.Resources, func(r resource.Resource) bool {
		_, ok := r.(drain.BackInService)
		return ok
	})
	err := p.tester.queryAPI(ctx, "", queryTime, new(bool), func(api kubeapi.API) resource.Report {
		return drain.Recordon{API: api, Node: c.Host, Reboot: reboots}
	})
	if err != nil {
		p.warn(c.Host, "%s has failed its test, but cannot be cordoned again: %v", c.Host, err)
		return
	}
	p.warn(c.Host, "%s is cordoned again, because it has failed its test", c.Host)
}
