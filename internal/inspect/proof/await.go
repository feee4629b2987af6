package proof

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

const (
	// slowTime replaces timing.Recovery for what is slow on a healthy node too: an application that starts again, and
	// a kubelet that backs off after an outage of the API.
	slowTime = 5 * time.Minute
	// repairTime replaces the deadline of a DaemonSet that has failed before. If the user has just repaired it, its Pod
	// must still stay ready for a few seconds.
	repairTime = 10 * time.Second
	// longestPause limits the pause between attempts, which starts at a second and doubles.
	longestPause = 8 * time.Second
)

// outcome is the result of testing a host after a change.
type outcome struct {
	Verdict
	result Result
	// unready holds the UIDs of some Pods that are no longer ready, and controllers those of their controllers.
	unready, controllers []string
	// missesDaemonSet is true if the failure is that of a DaemonSet.
	missesDaemonSet bool
	// probeTime is how long the Pods on the node need to report a failure.
	probeTime time.Duration
	// failedAtFirst is true if an earlier attempt of the same wait has failed.
	failedAtFirst bool
	// lost is set if the host is unreachable, or cannot be tested from this workstation.
	lost error
}

// scope selects the part of a host's baseline that one wait covers.
type scope struct {
	checks []facts.ProofCheck
	// began is the time from which the deadline counts.
	began time.Time
	// watchFrom, if not zero, is the time from which Pods that still look ready get the time to fail.
	watchFrom time.Time
	// impatient is true if Pods that are not ready are not awaited.
	impatient bool
}

// await tests a host until all that worked before works again, or until its time is up. It returns the outcome of the
// last attempt. It adds the controllers of unready Pods to stored and to the record, so that the Pods which replace the
// unready ones are watched too.
func (p *Prover) await(ctx context.Context, s *subject, stored *facts.PendingProof, waitScope scope) outcome {
	pending := *stored // attempts may drop checks from this copy
	pending.Passed = waitScope.checks
	start := waitScope.began
	announced := false
	latest := outcome{result: Result{}}
	resumed := p.tester.fleet.WatchPauses()

	for pause := time.Second; ; pause = min(2*pause, longestPause) {
		failedBefore := latest.failedAtFirst || latest.Failed()
		latest = p.attempt(ctx, s, &pending, latest.result)
		latest.failedAtFirst = failedBefore
		controllers := union(pending.Controllers, latest.controllers, maxStored)
		if len(controllers) > len(pending.Controllers) {
			pending.Controllers = controllers
			stored.Controllers = controllers
			// Store them now, because the user may interrupt this wait and delete the unready Pod.
			p.store(ctx, s.name, stored)
		}

		wait := pause
		switch {
		case ctx.Err() != nil:
			return latest
		case latest.Failed() && resumed(ctx): // the workstation was offline, so the deadline starts again
			start = time.Now()
		case latest.Failed() && time.Since(start) >= s.patience(pending, latest, waitScope):
			// If logins fail on unchanged hosts too, this host is not to blame.
			if latest.Reason == condition.LoginFailed {
				latest.lost = cmp.Or(p.compareLogins(ctx, s.name, latest.Condition), latest.lost)
			}
			return latest
		case !latest.Failed():
			// A broken Pod looks ready until the kubelet's probes fail, so test again after that time.
			wait = time.Until(p.watchUntil(s, waitScope.watchFrom, latest.probeTime, pending.Canary))
			watchesPods := !waitScope.watchFrom.IsZero() && latest.result.passed(facts.CheckReadyPods)
			if wait <= 0 || !watchesPods {
				return latest
			}
		// Announce the wait once, but give the new Pod of a DaemonSet a moment first.
		case !announced && (!latest.missesDaemonSet || time.Since(start) >= longestPause):
			announced = true
			p.events(event.Event{Kind: event.Note, Host: s.name,
				Message: "waiting for the host to work as before the change: " + latest.Message})
		}

		if resource.Sleep(ctx, wait) != nil {
			return latest
		}
	}
}

// watchUntil returns when a host that has passed so far has had the time to fail. Kubelets notice failing Pods, and on
// the canary a shortage of resources, only at their next periodic check.
func (p *Prover) watchUntil(s *subject, settledAt time.Time, probeTime time.Duration, canary bool) time.Time {
	began := s.changedAt
	ended := settledAt
	if began.IsZero() { // an earlier command made the change
		began = p.started
		ended = p.started
	}
	until := ended.Add(min(probeTime, 3*timing.Hold))
	if held := began.Add(timing.Hold); canary && held.After(until) {
		return held
	}
	return until
}

// patience returns how long the failure in o may last before it counts as a regression.
func (s *subject) patience(pending facts.PendingProof, o outcome, waitScope scope) time.Duration {
	unchanged := s.unchangedSinceProof()
	failedBefore := pending.Failure.Failed()
	podsUnready := o.Reason == condition.NotReady && o.Check == facts.CheckReadyPods
	switch {
	case waitScope.impatient && o.Check == facts.CheckReadyPods:
		return 0
	case unchanged && failedBefore && o.missesDaemonSet:
		return repairTime // the user may just have repaired the DaemonSet
	case unchanged && (o.lost != nil || o.Inconclusive || failedBefore):
		return 0 // there is no new change for the host to recover from
	case o.Inconclusive:
		return timing.Patience
	case o.missesDaemonSet:
		return cmp.Or(pending.DrainTimeout, slowTime)
	case o.Reason == condition.NotStarted || podsUnready:
		return slowTime // starting is slow on a healthy node too
	}
	return timing.Recovery
}

// attempt makes the checks that passed before the change. It does not repeat a login or a test Pod that passed in the
// previous attempt, and drops an optional login from the checks if the workstation cannot make one.
func (p *Prover) attempt(ctx context.Context, s *subject, pending *facts.PendingProof, previous Result) (o outcome) {
	c := p.tester.cluster
	expected := expectation{checks: pending.Passed,
		controlPlane: slices.Contains(c.Host(s.name).Roles, v1alpha1.ControlPlane)}
	expected.onlyAPI = expected.controlPlane && len(c.With(v1alpha1.ControlPlane)) == 1
	// Reuse the previous results only if nothing failed but the readiness of Pods.
	result := maps.Clone(previous)
	previousVerdict := judge(result, expected)
	if previousVerdict.Failed() && previousVerdict.Check != facts.CheckReadyPods {
		clear(result)
	}

	o.lost = p.attemptLogin(ctx, s, pending, result)
	if s.isNode() && !result[facts.CheckLogin].Failed() && slices.Contains(expected.checks, facts.CheckNode) {
		state := p.tester.testNode(ctx, result, s.name, *pending)
		expected.shrunk = state.MaxPods < pending.MaxPods
		o.probeTime = state.ProbeTime

		// Start a test Pod if nothing has failed so far. Unready Pods must not prevent that, so their check is reset.
		result[facts.CheckReadyPods] = condition.Condition{}
		needsTestPod := slices.Contains(expected.checks, facts.CheckStart) && !result.passed(facts.CheckStart)
		if needsTestPod && !judge(result, expected).Failed() {
			p.tester.testPod(ctx, result, s.name, patienceAfter(previous[facts.CheckStart]))
		}

		// Check the node's existing Pods. A missing DaemonSet Pod takes precedence over an unready Pod.
		for _, pod := range state.Unready {
			if s.expectsReady(pod, *pending, state.BootID) {
				o.addUnready(pod, result)
			}
		}
		result[facts.CheckReadyPods] = cmp.Or(state.MissingDaemonSet, result[facts.CheckReadyPods])
		o.missesDaemonSet = state.MissingDaemonSet.Failed() && judge(result, expected).Check == facts.CheckReadyPods
		if !slices.Contains(expected.checks, facts.CheckReadyPods) { // this wait does not cover the node's Pods
			delete(result, facts.CheckReadyPods)
			o.unready = nil
		}
	}

	o.Verdict = judge(result, expected)
	o.result = result
	return o
}

// attemptLogin tries an SSH login if that passed before the change and has not passed in r yet, and records the result
// in r. If the workstation cannot make a login that is optional, it drops the check from r and from pending. It returns
// an error if the host is unreachable, or cannot be tested from this workstation.
func (p *Prover) attemptLogin(ctx context.Context, s *subject, pending *facts.PendingProof, r Result) (lost error) {
	if !r.passed(facts.CheckLogin) && slices.Contains(pending.Passed, facts.CheckLogin) {
		r[facts.CheckLogin], lost = p.login(ctx, s.name)
	}
	login := r[facts.CheckLogin]
	if lost != nil || login.Reason != condition.NotChecked {
		return lost
	}

	// The login failed on the way to the host, which says nothing about the host itself.
	if needsLogin(*pending) {
		return fmt.Errorf("%w: %s", errNotTheHost, login.Message)
	}

	p.warnUnproven(s, Verdict{Condition: login, Check: facts.CheckLogin})
	delete(r, facts.CheckLogin)
	pending.Passed = lists.Filter(pending.Passed, func(c facts.ProofCheck) bool { return c != facts.CheckLogin })
	return nil
}

// addUnready records a Pod that counts against the host, up to maxStored Pods. The first one fails the check in r.
func (o *outcome) addUnready(pod testpod.UnreadyPod, r Result) {
	if len(o.unready) >= maxStored {
		return
	}
	r[facts.CheckReadyPods] = cmp.Or(r[facts.CheckReadyPods], pod.Why)
	o.unready = append(o.unready, pod.UID)
	if pod.Controller != "" {
		o.controllers = append(o.controllers, pod.Controller)
	}
}

// expectsReady reports whether a Pod that was ready counts against the host. A terminated Pod never recovers, so it
// does not count if a reboot terminated it, or a change that has since been followed by another.
func (s *subject) expectsReady(pod testpod.UnreadyPod, pending facts.PendingProof, bootID string) bool {
	switch {
	case !pod.Terminated:
		return true
	case slices.Contains(pending.Pods, pod.UID):
		return s.unchangedSinceProof()
	}
	return bootID == pending.BootID
}
