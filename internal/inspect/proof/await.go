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
	"github.com/kubewright/kubewright/internal/resource/testpod"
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

// await tests a host until all that worked before works again, or until its time is up.
func (p *Checker) await(ctx context.Context, s *subject, stored *facts.PendingProof, in scope) outcome {
	pending := *stored // attempts may drop checks from this copy
	pending.Passed = in.checks
	start := in.began
	announced := false
	o := outcome{result: Result{}}
	resumed := p.tester.fleet.WatchPauses()

	for pause := time.Second; ; pause = min(2*pause, longestPause) {
		o = p.attempt(ctx, s, &pending, o.result)
		if all := union(pending.Controllers, o.controllers, maxStored); len(all) > len(pending.Controllers) {
			pending.Controllers = all
			stored.Controllers = all
			p.store(ctx, s.name, stored) // at once, because users interrupt this wait and delete the Pod
		}

		wait := pause
		switch {
		case ctx.Err() != nil:
			return o
		case o.Failed() && resumed(ctx):
			start = time.Now()
		case o.Failed() && time.Since(start) >= s.patience(pending, o, in):
			if o.Reason == condition.LoginFailed {
				o.lost = cmp.Or(p.compareLogins(ctx, s.name, o.Condition), o.lost)
			}
			return o
		case !o.Failed():
			wait = time.Until(p.watchUntil(s, in.watchFrom, o.probeTime, pending.Canary))
			if wait <= 0 || in.watchFrom.IsZero() || !o.result.passed(facts.CheckReadyPods) {
				return o
			}
		case !announced && (!o.missesDaemonSet || time.Since(start) >= longestPause): // a new Pod needs a moment
			announced = true
			p.events(event.Event{Kind: event.Note, Host: s.name,
				Message: "waiting for the host to work as before the change: " + o.Message})
		}

		if resource.Sleep(ctx, wait) != nil {
			return o
		}
	}
}

// watchUntil returns when a host that has passed so far has had the time to fail. Kubelets notice failing Pods, and on
// the canary a shortage of resources, only at their next periodic check.
func (p *Checker) watchUntil(s *subject, testBegan time.Time, probeTime time.Duration, canary bool) time.Time {
	began := s.changed
	ended := testBegan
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

// patience returns how long a failure may last before it counts.
func (s *subject) patience(pending facts.PendingProof, o outcome, in scope) time.Duration {
	switch {
	case in.impatient && o.Check == facts.CheckReadyPods:
		return 0
	case s.changed.IsZero() && pending.Failure.Failed() && o.missesDaemonSet:
		return repairTime
	case s.changed.IsZero() && (o.lost != nil || o.Inconclusive || pending.Failure.Failed()):
		return 0 // the host has had its time
	case o.Inconclusive:
		return timing.Patience
	case o.missesDaemonSet:
		return cmp.Or(pending.DrainTimeout, slowTime)
	case o.Reason == condition.NotStarted, o.Reason == condition.NotReady && o.Check == facts.CheckReadyPods:
		return slowTime
	}
	return timing.Recovery
}

// attempt makes the checks that passed before the change. It does not repeat a login or a test Pod that passed in the
// previous attempt, and drops an optional login from the checks if the workstation cannot make one.
func (p *Checker) attempt(ctx context.Context, s *subject, pending *facts.PendingProof, previous Result) (o outcome) {
	c := p.tester.cluster
	e := expectation{checks: pending.Passed, controlPlane: slices.Contains(c.Host(s.name).Roles, v1alpha1.ControlPlane)}
	e.onlyAPI = e.controlPlane && len(c.With(v1alpha1.ControlPlane)) == 1
	r := maps.Clone(previous)
	if failed := judge(r, e); failed.Failed() && failed.Check != facts.CheckReadyPods {
		clear(r)
	}

	o.lost = p.attemptLogin(ctx, s, pending, r)
	if s.address != "" && !r[facts.CheckLogin].Failed() && slices.Contains(e.checks, facts.CheckNode) {
		state := p.tester.testNode(ctx, r, s.name, *pending)
		e.shrunk = state.MaxPods < pending.MaxPods
		o.probeTime = state.ProbeTime
		r[facts.CheckReadyPods] = condition.Condition{}
		if !judge(r, e).Failed() && !r.passed(facts.CheckStart) && slices.Contains(e.checks, facts.CheckStart) {
			p.tester.testPod(ctx, r, s.name)
		}

		for _, pod := range state.Unready {
			if s.expectsReady(pod, *pending, state.BootID) {
				o.addUnready(pod, r)
			}
		}
		r[facts.CheckReadyPods] = cmp.Or(state.MissingDaemonSet, r[facts.CheckReadyPods])
		o.missesDaemonSet = state.MissingDaemonSet.Failed() && judge(r, e).Check == facts.CheckReadyPods
		if !slices.Contains(e.checks, facts.CheckReadyPods) {
			delete(r, facts.CheckReadyPods)
			o.unready = nil
		}
	}

	o.Verdict = judge(r, e)
	o.result = r
	return o
}

// attemptLogin checks the login if that is due, and records the result in r. If the workstation cannot make a login
// that is optional, it drops the check from r and from pending. It returns the value for outcome.lost.
func (p *Checker) attemptLogin(ctx context.Context, s *subject, pending *facts.PendingProof, r Result) (lost error) {
	if !r.passed(facts.CheckLogin) && slices.Contains(pending.Passed, facts.CheckLogin) {
		r[facts.CheckLogin], lost = p.login(ctx, s.name)
	}
	login := r[facts.CheckLogin]
	if lost != nil || login.Reason != condition.NotChecked {
		return lost
	}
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
		return s.changed.IsZero()
	}
	return bootID == pending.BootID
}
