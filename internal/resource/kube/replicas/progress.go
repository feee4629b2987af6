package replicas

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// State explains why a Pod does not serve. It can end a wait early as a failure, but it never excuses a loss.
type State int

// The states, the most hopeful first.
const (
	// Starting covers every cause that is not known to be one of the others.
	Starting State = iota
	// Failing means that the Pod crashes, cannot pull its image, or is rejected.
	Failing
	Unschedulable
)

// Progress describes the replacements of evicted Pods.
type Progress struct {
	State State `json:"state"`
	// Why names a replacement, and quotes Kubernetes on it.
	Why string `json:"why,omitempty"`
	// pod holds the replacement, or nil if none exists.
	pod *corev1.Pod
}

// bestReplacement returns the progress of a controller's most hopeful Pod that does not serve.
func (w Workload) bestReplacement(e facts.Evicted, now time.Time) Progress {
	all := w.allReplacements(e, now)
	return slices.MinFunc(all, func(a, b Progress) int { return cmp.Compare(a.State, b.State) })
}

// allReplacements returns the progress of the Pods that may replace evicted ones, and always at least one entry. Two
// groups of Pods are reported only if there is nothing else to report: Pods that were unstable before the drain, and
// unschedulable Pods of the Deployment's other revisions. Any other fault of another revision is ignored, because the
// user's rollout caused it.
func (w Workload) allReplacements(baseline facts.Evicted, now time.Time) []Progress {
	var fresh, fallback []Progress
	for _, p := range w.Pods {
		switch {
		case serves(p, now): // nothing to wait for
		case !owns(baseline, p): // another revision
			if progress := progressOf(p); progress.State == Unschedulable {
				fallback = append(fallback, progress)
			}
		case isStopping(p, now): // a replacement may need its name, its quota or its host port
			fresh = append(fresh, Progress{State: Starting, Why: "Pod " + p.Name + " is stopping"})
		case p.DeletionTimestamp != nil: // past its grace period
		case slices.Contains(baseline.Unstable, string(p.UID)):
			fallback = append(fallback, progressOf(p))
		default:
			fresh = append(fresh, progressOf(p))
		}
	}

	switch {
	case len(fresh) > 0:
		return fresh
	case w.Rejected != "":
		return []Progress{{State: Failing, Why: w.Rejected}}
	case len(fallback) > 0:
		return fallback
	}
	return []Progress{{State: Starting, Why: "its controller has created no new Pod"}}
}

// startingReplica describes a replica of any revision that may soon serve, or returns "". A Pod that has been unready
// for the whole timeout, such as a standby, is not expected to serve soon.
func (w Workload) startingReplica(timeout time.Duration, now time.Time) string {
	unready := lists.Filter(w.Pods, func(p *corev1.Pod) bool { return !serves(p, now) })
	for _, p := range unready {
		if isStopping(p, now) {
			return "Pod " + p.Name + " is stopping"
		}

		readinessChanged := kube.PodCondition(p, corev1.PodReady).LastTransitionTime.Time
		young := now.Sub(p.CreationTimestamp.Time) < timeout || now.Sub(readinessChanged) < timeout
		if progress := progressOf(p); young && p.DeletionTimestamp == nil && progress.State == Starting {
			return progress.Why
		}
	}

	// Nothing keeps the controller from creating a replica, so one is expected soon.
	if len(unready) == 0 && w.Rejected == "" {
		return "its controller has created no new Pod"
	}
	return ""
}

// isStopping reports whether a Pod is within its grace period.
func isStopping(p *corev1.Pod, now time.Time) bool {
	return p.DeletionTimestamp != nil && now.Before(p.DeletionTimestamp.Time)
}

// progressOf returns the state of a Pod that does not serve.
func progressOf(p *corev1.Pod) Progress {
	progress := func(s State, why string) Progress {
		return Progress{State: s, Why: kube.OneLine("Pod " + p.Name + why), pod: p}
	}

	scheduled := kube.PodCondition(p, corev1.PodScheduled)
	// A Pod with a nominated node only waits for the Pods that it preempts.
	if scheduled.Reason == corev1.PodReasonUnschedulable && p.Status.NominatedNodeName == "" {
		return progress(Unschedulable, " cannot be scheduled: "+scheduled.Message)
	}

	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if waiting := kube.Waiting(c); waiting.Failed() && waiting.Reason != condition.Starting {
			return progress(Failing, " on "+p.Spec.NodeName+": "+waiting.Message)
		}
		// Between two crashes, a container is not waiting, so its restart count must reveal the crash loop. A ready
		// container in an unready Pod is excused, because it may be an init container that has finally succeeded.
		if crashedTwice(c) && (!c.Ready || kube.IsPodReady(p)) {
			return progress(Failing, " on "+p.Spec.NodeName+": container "+c.Name+" is crash-looping")
		}
	}

	switch {
	case p.Spec.NodeName == "":
		return progress(Starting, " is not scheduled yet")
	case isReady(p):
		return progress(Starting, " on "+p.Spec.NodeName+" has only just become ready")
	}
	return progress(Starting, " on "+p.Spec.NodeName+" is not ready")
}
