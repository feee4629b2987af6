package proof

import (
	"context"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// resumeTime is how long a kubelet that is healthy again may need to read its Pods and resume their probes.
const resumeTime = 3 * time.Second

// hostPass is the result of a run.HostProof that found no regression.
type hostPass struct {
	began time.Time
	// settledAt is the time from which the change could affect the host's Pods in full.
	settledAt time.Time
	result    Result
}

// checkHost runs a run.HostProof: it waits until the host works as before its change, and then checks that the changed
// settings are still in effect and that images can be pulled. If it passes, the host's record stays for checkWorkloads.
func (p *Prover) checkHost(ctx context.Context, s *subject, c run.Proof) run.Verdict {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hostPassed = nil
	pending, exists := p.record.current().Pending[s.name]
	if !exists {
		return run.Verdict{}
	}

	began := time.Now()
	// A repair has changed the host since the previous attempt, so the host needs its full time to recover.
	if c.Repeated && !c.SettledAt.IsZero() && s.unchangedSinceProof() {
		s.changedAt = c.SettledAt
	}

	waitScope := scope{checks: pending.Passed, began: began}
	// Usually checkWorkloads checks the host's Pods, after the uncordon.
	if !p.podsPrecedeUncordon(s, pending) {
		waitScope.checks = lists.Filter(pending.Passed,
			func(part facts.ProofCheck) bool { return part != facts.CheckReadyPods })
	}
	tested := p.await(ctx, s, &pending, waitScope)

	// Network plugins restore kernel parameters for each new Pod, so check the settings once the test Pod has run.
	if !tested.Failed() && tested.result.passed(facts.CheckStart) {
		tested.Condition = p.reverted(ctx, s.name, slices.Concat(c.Settings, s.settings))
	}
	if tested.lost == nil && !tested.isConclusiveFailure() {
		if failure := p.pullFailure(ctx, s.name, pending.Images); failure.Failed() {
			tested.Verdict = Verdict{Condition: failure}
		}
	}

	switch {
	case ctx.Err() != nil:
		return run.Verdict{Err: ctx.Err()}
	case tested.lost != nil && s.unchangedSinceProof() && !pending.Canary && !pending.Failure.Failed():
		// The host is unreachable, but has no new change and no known failure. It is not the canary, so the change has
		// passed on another host. Its check stays pending until it is reachable again.
		return run.Verdict{}
	}
	if failure := p.regressionOf(s, pending, tested); failure != nil {
		return run.Verdict{Err: p.fail(ctx, s, failure)}
	}

	s.hostPassed = &hostPass{began: began, settledAt: began, result: tested.result}
	// The Pods' probes have run while the host's services had to stay healthy, unless the node was slow to work again.
	probesResumed := c.SettledAt.Add(resumeTime)
	if !c.SettledAt.IsZero() && probesResumed.Before(began) && !tested.failedAtFirst {
		s.hostPassed.settledAt = probesResumed
	}
	return run.Verdict{PodRan: tested.result.passed(facts.CheckStart)}
}

// podsPrecedeUncordon reports whether a host's own Pods must be ready before its uncordon. That is so if they are known
// to be broken, nothing has changed the host since, and no evicted Pod waits for the node. They get little time then.
func (p *Prover) podsPrecedeUncordon(s *subject, pending facts.PendingProof) bool {
	_, evicted := p.record.current().Evictions[s.name]
	return failedOnPods(pending) && s.unchangedSinceProof() && !evicted && !p.rollsBack()
}

// failedOnPods reports whether a host's regression concerns the Pods that ran on it. Records of earlier releases show
// that only by naming Pods.
func failedOnPods(p facts.PendingProof) bool {
	return p.Failure.Failed() && (p.Check == facts.CheckReadyPods || len(p.Pods) > 0)
}

// regressionOf returns the regression that an outcome shows, or nil. It warns of an inconclusive outcome.
func (p *Prover) regressionOf(s *subject, pending facts.PendingProof, o outcome) *RegressionError {
	failure := &RegressionError{Host: s.name, PendingProof: pending}
	switch {
	case o.lost != nil:
		failure.lost = o.lost
	case !o.Failed():
		return nil
	case !o.Inconclusive:
		failure.Failure = o.Condition
		failure.Pods = o.unready
		failure.Check = o.Check
	case s.unchangedSinceProof() && pending.Failure.Failed():
		// The test was inconclusive and the host is unchanged, so the known failure stands.
	default:
		p.warnUnproven(s, o.Verdict)
		return nil
	}
	failure.reverted = o.Reason == condition.Reverted
	return failure
}

// fail stores and returns a regression. If the user accepts it, fail only warns, and drops the host's record.
func (p *Prover) fail(ctx context.Context, s *subject, failure *RegressionError) error {
	s.changedAt = time.Time{} // the host's latest change has now been checked
	s.passedAt = time.Time{}  // no earlier result may serve as the next baseline

	// A setting that changes back is accepted only once. Every round applies it again, so the command would never end.
	failure.recurs = failure.reverted && s.revertAccepted
	if !p.allow.AcceptsRegression(s.name) || failure.recurs {
		failure.Tested = true
		p.store(ctx, s.name, &failure.PendingProof)
		return failure
	}

	s.revertAccepted = s.revertAccepted || failure.reverted
	p.warn(s.name, "continuing although on %s, %s", s.name, failure.summary())
	p.dropRecord(ctx, s)
	return nil
}

// pass drops the record of a host whose checks have found no regression. host is the result of its run.HostProof, and
// pods the outcome for its Pods. If neither has any failure, the result may serve as the baseline of the next change.
func (p *Prover) pass(ctx context.Context, s *subject, canary bool, host hostPass, pods outcome) {
	s.changedAt = time.Time{}
	s.passedAt = time.Time{}
	if !pods.Failed() && !host.result.Verdict().Failed() {
		s.lastPassed = host.result
		s.passedAt = time.Now()
	}

	if canary && host.result.passed(facts.CheckStart) {
		p.events(event.Event{Kind: event.Note, Host: s.name, Elapsed: time.Since(host.began),
			Message: "a test Pod works as before the change"})
	}
	p.dropRecord(ctx, s)
}

// dropRecord keeps only the settings of an earlier command that this one cannot verify, unless the user accepts that.
func (p *Prover) dropRecord(ctx context.Context, s *subject) {
	if p.allow.AcceptsRegression(s.name) {
		s.unverified = nil
	}
	s.settings = nil
	p.store(ctx, s.name, s.unverified)
}
