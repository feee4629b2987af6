package replicas

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// judgeWorkload gives verdicts on the ready Pods that a workload still has on the node. A Pod without a verdict may be
// evicted now. It updates the baseline if the workload has improved since the baseline was recorded.
func (j *judgment) judgeWorkload(baseline *facts.Evicted, readyHere []Pod) error {
	w, err := j.cluster.Workload(*baseline)
	if err != nil {
		return err
	}
	if len(readyHere) > 1 { // several replicas are ready now
		baseline.Replicated = true
		baseline.Degraded = false
	}

	whyImmovable := w.cannotMove(readyHere)
	// A workload that an earlier drain left short must recover first. awaitRecovery clears Short once it has.
	if baseline.Short && whyImmovable == "" {
		if err := j.awaitRecovery(baseline, w, readyHere); err != nil {
			return err
		}
		if baseline.Short { // it has not recovered yet, so awaitRecovery has kept all its Pods
			return nil
		}
	}

	served, err := j.servedElsewhere(w)
	if err != nil {
		return err
	}

	switch {
	case served: // the Pods may be evicted now
	case w.Total == 0: // the controller is deleting these Pods
	case !w.wantsSeveral(*baseline): // a single replica is always interrupted
		j.set(readyHere, verdict{action: evictLast})
	// The Pods could only return to this node, which the user's cordon prevents even after the drain.
	case whyImmovable != "" && readyHere[0].Tied && j.UserCordon && !j.Accepts(baseline.Workload):
		return &StuckError{Workload: baseline.Workload, Ready: len(readyHere),
			Progress: Progress{State: Unschedulable, Why: whyImmovable + ", which you have cordoned"}}
	case whyImmovable != "":
		j.set(readyHere, verdict{action: evictLast, workload: baseline.Workload, why: whyImmovable})
	default:
		return j.keepOne(*baseline, w, readyHere)
	}
	return nil
}

func (j *judgment) set(pods []Pod, v verdict) {
	for _, p := range pods {
		j.verdicts[p.UID] = v
	}
}

// cannotMove returns the reason why a workload's Pods cannot be replaced on another node, or "" if they may be. If such
// a workload has no ready Pod elsewhere, waiting cannot avoid its interruption.
func (w Workload) cannotMove(readyHere []Pod) string {
	if len(readyHere) == 0 {
		return ""
	}
	if claim := readyHere[0].SharedClaim(w.Pods); claim != "" {
		return "its Pods share the ReadWriteOnce claim " + claim
	}

	// A Pod may take over if it is on another node, or is not scheduled yet. An unscheduled Pod of another revision,
	// which has a different controller, does not count.
	mayRunElsewhere := func(p *corev1.Pod) bool {
		if p.Spec.NodeName == "" {
			return controllerOf(p) == controllerOf(readyHere[0].Pod)
		}
		return p.Spec.NodeName != readyHere[0].Spec.NodeName
	}
	allTied := !slices.ContainsFunc(readyHere, func(p Pod) bool { return !p.Tied })
	if allTied && !slices.ContainsFunc(w.Pods, mayRunElsewhere) && len(w.Pods) > 1 {
		return "its Pods are tied to the node"
	}
	return ""
}

// servedElsewhere reports whether the workload has a serving Pod on another node that no other drain may take away.
func (j *judgment) servedElsewhere(w Workload) (bool, error) {
	if w.Unlisted > 0 { // it has too many ready Pods to list
		return true, nil
	}
	for _, p := range w.Pods {
		if p.Spec.NodeName == j.Node || !serves(p, j.now) {
			continue
		}
		leaves, err := j.mayLeave(p)
		if err != nil {
			return false, err
		}
		if !leaves {
			return true, nil
		}
	}
	return false, nil
}

// mayLeave reports whether a Pod on another node could go although it is the last. A later drain keeps such a Pod. An
// earlier one may be evicting it right now, because it relies on this node's. No drain keeps a Pod that has come to its
// node despite the cordon.
func (j *judgment) mayLeave(p *corev1.Pod) (bool, error) {
	drainsEarlier := slices.Contains(j.Earlier, p.Spec.NodeName)
	wasThereAtStart := kube.PodCondition(p, corev1.PodScheduled).LastTransitionTime.Time.Before(j.started)

	switch {
	case drainsEarlier && wasThereAtStart: // its node may not be cordoned yet
		return true, nil
	case drainsEarlier, capacity.ToleratesCordon(p):
		return j.cluster.IsDraining(p.Spec.NodeName)
	}
	return false, nil
}

// awaitRecovery keeps all Pods of a workload that an earlier drain left short of replicas. It clears baseline.Short
// once the workload has recovered or its loss is accepted, and returns a *StuckError if the wait runs out.
func (j *judgment) awaitRecovery(baseline *facts.Evicted, w Workload, readyHere []Pod) error {
	recovery := w.recovery(*baseline, j.now)
	if recovery.Back() || j.Accepts(baseline.Workload) {
		baseline.Short = false
		delete(j.waits, baseline.Workload)
		return nil
	}

	recovery.Why = fmt.Sprintf("since an earlier drain, it has %d of %d replicas ready: %s", recovery.Ready,
		recovery.Wanted, recovery.Why)
	if j.waitFor(baseline.Workload, recovery.State).isOver(j.now) {
		return &StuckError{Workload: baseline.Workload, Ready: recovery.Ready, Progress: recovery.Progress}
	}
	j.awaitsReplacement = true
	j.set(readyHere, verdict{action: keep, why: "belongs to " + baseline.Workload + " (" + recovery.Why + ")"})
	return nil
}

// keepOne keeps a replicated workload's last ready Pod, and lets the others go. A tied Pod is the one to keep.
// Otherwise it is the first, because a StatefulSet re-creates a Pod only while those before it are ready.
func (j *judgment) keepOne(e facts.Evicted, w Workload, readyHere []Pod) error {
	kept := readyHere[max(0, slices.IndexFunc(readyHere, func(p Pod) bool { return p.Tied }))]
	othersMove := slices.ContainsFunc(readyHere, func(p Pod) bool { return p.UID != kept.UID && !p.Tied })
	if othersMove || kept.Blocked != "" {
		j.verdicts[kept.UID] = verdict{action: keep, why: "stays until another replica of " + e.Workload + " is ready"}
		return nil
	}

	v, err := j.awaitReplacement(e, w, readyHere)
	j.set(readyHere, v)
	return err
}

// awaitReplacement returns the verdict on a workload's last ready Pods. They stay while a replacement may still become
// ready elsewhere. After that, they are evicted last if the interruption is accepted or ends with the uncordon.
// Otherwise the error is a *StuckError.
func (j *judgment) awaitReplacement(baseline facts.Evicted, w Workload, readyHere []Pod) (verdict, error) {
	interrupt := func(why string) verdict { return verdict{action: evictLast, workload: baseline.Workload, why: why} }
	// Replacements that tolerate the cordon come back to this node, so waiting for one elsewhere is pointless.
	if slices.ContainsFunc(w.Pods, func(p *corev1.Pod) bool { return j.hasReturned(p, readyHere) }) {
		// The node's new NoExecute taints would delete all the Pods that have returned at once.
		if j.Taints && !j.Accepts(baseline.Workload) {
			return verdict{action: keep}, ReturnsError(baseline.Workload)
		}
		return interrupt(podsReturn), nil
	}

	progress := w.bestReplacement(baseline, j.now)
	startingReplica := w.startingReplica(j.Timeout, j.now)
	state := progress.State
	if startingReplica != "" {
		state = Starting
	}
	wait := j.waitFor(baseline.Workload, state)
	// The workload had only one ready replica before the drain, and still no other replica is starting.
	hopeless := baseline.Degraded && startingReplica == ""
	accepted := j.Accepts(baseline.Workload)

	// If only this node has room for the replacement, the workload runs again after the uncordon.
	noNodeFits := progress.State == Unschedulable &&
		(wait.lasted(Unschedulable, timing.Hold, j.now) || wait.isOver(j.now))
	if noNodeFits && !baseline.Degraded && !j.UserCordon {
		fitsAfterUncordon, err := j.cluster.WouldTake(progress.pod)
		if err != nil || fitsAfterUncordon {
			return interrupt(progress.Why), err
		}
	}

	// An accepted interruption need not wait for a replacement that no node can take.
	interruptsNow := accepted && noNodeFits
	worthWaiting := !hopeless && !wait.isOver(j.now) && !interruptsNow
	switch {
	case worthWaiting:
		j.awaitsReplacement = true
		why := "is the last ready replica of " + baseline.Workload + " (" + cmp.Or(startingReplica, progress.Why) + ")"
		return verdict{action: keep, why: why}, nil
	case accepted:
		return interrupt(progress.Why), nil
	}
	return verdict{action: keep}, &StuckError{Workload: baseline.Workload, Ready: len(readyHere), Progress: progress}
}

// hasReturned reports whether a replacement has come to the cordoned node. It must serve, which shows that the
// workload will run again after the uncordon.
func (j *judgment) hasReturned(p *corev1.Pod, leaving []Pod) bool {
	_, leaves := lists.Find(leaving, func(l Pod) bool { return l.UID == p.UID })
	return !leaves && p.Spec.NodeName == j.Node && serves(p, j.now)
}

// wait is the wait for one workload's replacements.
type wait struct {
	deadline time.Time
	// state is the latest state of the replacements, and since the time at which it began.
	state State
	since time.Time
}

// waitFor records the state of a workload's replacements, and returns its wait.
func (j *judgment) waitFor(workload string, s State) *wait {
	w := j.waits[workload]
	if w == nil {
		w = &wait{deadline: j.now.Add(j.Timeout), state: s, since: j.now}
		j.waits[workload] = w
	}
	if w.state != s {
		w.state = s
		w.since = j.now
	}
	return w
}

func (w *wait) lasted(s State, d time.Duration, now time.Time) bool {
	return w.state == s && now.Sub(w.since) >= d
}

// isOver reports whether the deadline has passed, or a failure has lasted too long to end by itself. Pulls fail now and
// then, and applications crash until their database is back.
func (w *wait) isOver(now time.Time) bool {
	return !now.Before(w.deadline) || w.lasted(Failing, timing.Recovery, now) ||
		w.lasted(Unschedulable, timing.Recovery, now)
}
