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

// judgeWorkload gives verdicts on the ready Pods that a workload still has on the node.
func (j *judgment) judgeWorkload(e *facts.Evicted, here []Pod) error {
	w, err := j.cluster.Workload(*e)
	if err != nil {
		return err
	}
	if len(here) > 1 {
		e.Replicated = true
		e.Degraded = false
	}

	immovable := w.cannotMove(here)
	if e.Short && immovable == "" {
		if err := j.awaitRecovery(e, w, here); err != nil || e.Short {
			return err
		}
	}

	served, err := j.servedElsewhere(w)
	switch {
	case err != nil, served:
		return err
	case w.Total == 0: // the controller is deleting these Pods
	case !w.wantsSeveral(*e):
		j.set(here, verdict{action: evictLast})
	case immovable != "" && here[0].Tied && j.UserCordon && !j.Accepts(e.Workload):
		return &StuckError{Workload: e.Workload, Ready: len(here),
			Progress: Progress{State: Unschedulable, Why: immovable + ", which you have cordoned"}}
	case immovable != "":
		j.set(here, verdict{action: evictLast, workload: e.Workload, why: immovable})
	default:
		return j.keepOne(*e, w, here)
	}
	return nil
}

func (j *judgment) set(pods []Pod, v verdict) {
	for _, p := range pods {
		j.verdicts[p.UID] = v
	}
}

// cannotMove returns why no wait can avoid the interruption of a workload that has no ready Pod elsewhere, or "".
func (w Workload) cannotMove(here []Pod) string {
	if len(here) == 0 {
		return ""
	}
	if claim := here[0].SharedClaim(w.Pods); claim != "" {
		return "its Pods share the ReadWriteOnce claim " + claim
	}

	// The Pods of a new revision cannot take over while they have no node.
	mayRunElsewhere := func(p *corev1.Pod) bool {
		if p.Spec.NodeName == "" {
			return controllerOf(p) == controllerOf(here[0].Pod)
		}
		return p.Spec.NodeName != here[0].Spec.NodeName
	}
	allTied := !slices.ContainsFunc(here, func(p Pod) bool { return !p.Tied })
	if allTied && !slices.ContainsFunc(w.Pods, mayRunElsewhere) && len(w.Pods) > 1 {
		return "its Pods are tied to the node"
	}
	return ""
}

// servedElsewhere reports whether a Pod on another node takes over.
func (j *judgment) servedElsewhere(w Workload) (bool, error) {
	if w.Unlisted > 0 {
		return true, nil
	}
	for _, p := range w.Pods {
		if p.Spec.NodeName == j.Node || !serves(p, j.now) {
			continue
		}
		if leaves, err := j.mayLeave(p); err != nil || !leaves {
			return err == nil, err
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

// awaitRecovery keeps all Pods of a workload that an earlier drain left short, and clears Short when the wait ends.
func (j *judgment) awaitRecovery(e *facts.Evicted, w Workload, here []Pod) error {
	r := w.recovery(*e, j.now)
	if r.Back() || j.Accepts(e.Workload) {
		e.Short = false
		delete(j.waits, e.Workload)
		return nil
	}

	r.Why = fmt.Sprintf("since an earlier drain, it has %d of %d replicas ready: %s", r.Ready, r.Wanted, r.Why)
	if j.waitFor(e.Workload, r.State).isOver(j.now) {
		return &StuckError{Workload: e.Workload, Ready: r.Ready, Progress: r.Progress}
	}
	j.awaitsReplacement = true
	j.set(here, verdict{action: keep, why: "belongs to " + e.Workload + " (" + r.Why + ")"})
	return nil
}

// keepOne keeps a replicated workload's last ready Pod, and lets the others go. A tied Pod is the one to keep.
// Otherwise it is the first, because a StatefulSet re-creates a Pod only while those before it are ready.
func (j *judgment) keepOne(e facts.Evicted, w Workload, here []Pod) error {
	kept := here[max(0, slices.IndexFunc(here, func(p Pod) bool { return p.Tied }))]
	othersMove := slices.ContainsFunc(here, func(p Pod) bool { return p.UID != kept.UID && !p.Tied })
	if othersMove || kept.Blocked != "" {
		j.verdicts[kept.UID] = verdict{action: keep, why: "stays until another replica of " + e.Workload + " is ready"}
		return nil
	}

	v, err := j.awaitReplacement(e, w, here)
	j.set(here, v)
	return err
}

// awaitReplacement returns the verdict on a workload's last ready Pods.
func (j *judgment) awaitReplacement(e facts.Evicted, w Workload, here []Pod) (verdict, error) {
	interrupt := func(why string) verdict { return verdict{action: evictLast, workload: e.Workload, why: why} }
	if slices.ContainsFunc(w.Pods, func(p *corev1.Pod) bool { return j.hasReturned(p, here) }) {
		if j.Taints && !j.Accepts(e.Workload) {
			return verdict{action: keep}, ReturnsError(e.Workload)
		}
		return interrupt(podsReturn), nil
	}

	progress := w.replacements(e, j.now)
	starting := w.startingReplica(j.Timeout, j.now)
	state := progress.State
	if starting != "" {
		state = Starting
	}
	wait := j.waitFor(e.Workload, state)
	hopeless := e.Degraded && starting == ""
	accepted := j.Accepts(e.Workload)

	noPlace := progress.State == Unschedulable && (wait.lasted(Unschedulable, timing.Hold, j.now) || wait.isOver(j.now))
	if noPlace && !e.Degraded && !j.UserCordon {
		returns, err := j.cluster.WouldTake(progress.pod)
		if err != nil || returns {
			return interrupt(progress.Why), err
		}
	}

	switch {
	case !hopeless && !wait.isOver(j.now) && (!noPlace || !accepted):
		j.awaitsReplacement = true
		why := "is the last ready replica of " + e.Workload + " (" + cmp.Or(starting, progress.Why) + ")"
		return verdict{action: keep, why: why}, nil
	case accepted:
		return interrupt(progress.Why), nil
	}
	return verdict{action: keep}, &StuckError{Workload: e.Workload, Ready: len(here), Progress: progress}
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
