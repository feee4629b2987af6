// Package replicas follows the workloads whose Pods a drain evicts: which Pods must stay for now, and whether the
// evicted ones are back. It changes nothing; package drain evicts.
package replicas

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

const (
	// A Pod without a readiness probe counts as serving only after trialTime. Such a Pod is ready for a
	// moment even if it crashes at once.
	trialTime = 5 * time.Second
	// maxUnstable is the number of unstable Pods beyond which a workload is not awaited.
	maxUnstable = 20
)

// Workload is the current state of a Pod's direct controller. Its zero value stands for one that was deleted.
type Workload struct {
	// Revision is the revision in which a StatefulSet creates Pods.
	Revision string
	// Desired is the controller's number of replicas. Total also counts the other ReplicaSets of its Deployment.
	Desired, Total int
	// Custom is true for a kind that Kubernetes does not define. It may not replace its Pods at all.
	Custom bool
	// Pods lists the Pods that have not terminated, also those of the Deployment's other ReplicaSets.
	Pods []*corev1.Pod
	// Unlisted is the number of ready Pods that Pods omits, because there are too many.
	Unlisted int
	// Rejected is Kubernetes' message if the controller cannot create Pods.
	Rejected string
}

// Reader reads the workload of an evicted Pod.
type Reader func(facts.Evicted) (Workload, error)

// Resident is a workload that has Pods on a node which is about to be drained.
type Resident struct {
	facts.Evicted
	// Nodes lists the nodes of the ready replicas. It is nil if the workload wants one replica, or has too many to
	// list.
	Nodes []string `json:"nodes,omitempty"`
}

// Survey returns the workloads of the Pods that a drain will evict, without Jobs and Pods that have no controller.
func Survey(leaving []*corev1.Pod, read Reader, now time.Time) (residents []Resident, err error) {
	for _, pod := range leaving {
		owner := metav1.GetControllerOfNoCopy(pod)
		if owner == nil || pod.Spec.RestartPolicy != corev1.RestartPolicyAlways ||
			slices.ContainsFunc(residents, func(r Resident) bool { return owns(r.Evicted, pod) }) {
			continue
		}
		e := facts.Evicted{Workload: capacity.Workload(pod), APIVersion: owner.APIVersion, Kind: owner.Kind,
			Namespace: pod.Namespace, Name: owner.Name, UID: string(owner.UID)}
		w, err := read(e)
		if err != nil {
			return nil, err
		}
		residents = append(residents, w.resident(e, leaving, now))
	}
	return residents, nil
}

func (w Workload) resident(e facts.Evicted, leaving []*corev1.Pod, now time.Time) Resident {
	stable := func(p *corev1.Pod) bool { return owns(e, p) && serves(p, now) && isStable(p, now) }
	e.Revision, e.Replicated = w.Revision, w.Total > 1 && lists.Count(w.Pods, isReady) > 1
	r := Resident{Evicted: e}
	for _, p := range w.Pods {
		if w.Total > 1 && isReady(p) {
			r.Nodes = lists.AppendNew(r.Nodes, p.Spec.NodeName)
		}
		if !isStable(p, now) && len(r.Unstable) <= maxUnstable {
			r.Unstable = append(r.Unstable, string(p.UID))
		}
	}
	if slices.ContainsFunc(leaving, stable) && len(r.Unstable) <= maxUnstable {
		r.Ready = w.Unlisted + lists.Count(w.Pods, stable)
	}
	return r
}

// Merge adds the residents of a node to the record of an unfinished drain. The earlier entries stay as they are,
// because the drain may have harmed their workloads since.
func Merge(earlier []facts.Evicted, residents []Resident) []facts.Evicted {
	all := slices.Clone(earlier)
	for _, r := range residents {
		if !slices.ContainsFunc(earlier, func(e facts.Evicted) bool { return e.UID == r.UID }) {
			all = append(all, r.Evicted)
		}
	}
	return all
}

// State describes how far a workload has recovered from evictions. Of its Pods' states, the first in this order counts.
type State int

// The states.
const (
	// Back also covers a workload that its user has since deleted, scaled down or given a new revision.
	Back State = iota
	Starting
	// Failing means that replacements crash, cannot pull their images, or are not created.
	Failing
	Unschedulable
	// Unreplaced means that a custom controller has created no replacement.
	Unreplaced
)

// Recovery is the progress of a workload whose Pods were evicted.
type Recovery struct {
	State State `json:"state"`
	Ready int   `json:"ready"`
	// Why names a replacement, and quotes Kubernetes on it.
	Why string `json:"why,omitempty"`
}

// Harmed reports whether the evictions have demonstrably broken the workload.
func (r Recovery) Harmed() bool {
	return r.State == Failing || r.State == Unschedulable && r.Ready == 0
}

// Recoveries returns the progress of each workload.
func Recoveries(evicted []facts.Evicted, read Reader, now time.Time) (all []Recovery, err error) {
	for _, e := range evicted {
		w, err := read(e)
		if err != nil {
			return nil, err
		}
		all = append(all, w.recovery(e, now))
	}
	return all, nil
}

func (w Workload) recovery(e facts.Evicted, now time.Time) Recovery {
	ready := w.Unlisted + lists.Count(w.Pods, func(p *corev1.Pod) bool { return serves(p, now) })
	if ready >= min(e.Ready, w.Desired) || w.Revision != e.Revision {
		return Recovery{State: Back, Ready: ready}
	}
	w.Pods = lists.Filter(w.Pods, func(p *corev1.Pod) bool { return owns(e, p) }) // not a user's broken rollout
	r := w.replacements(e, now)
	r.Ready = ready
	return r
}

// replacements returns the state of the Pods that do not serve, apart from those that were unstable before the drain.
func (w Workload) replacements(e facts.Evicted, now time.Time) Recovery {
	var all []Recovery
	for _, p := range w.Pods {
		if p.DeletionTimestamp == nil && !serves(p, now) && !slices.Contains(e.Unstable, string(p.UID)) {
			all = append(all, progressOf(p))
		}
	}
	// A replacement may need the name, the quota or the host port of a Pod that is still stopping.
	stopping := func(p *corev1.Pod) bool { return p.DeletionTimestamp != nil && now.Before(p.DeletionTimestamp.Time) }
	if p, found := lists.Find(w.Pods, stopping); found {
		all = append(all, Recovery{State: Starting, Why: "Pod " + p.Name + " is stopping"})
	}
	switch {
	case len(all) > 0:
		return slices.MinFunc(all, func(a, b Recovery) int { return cmp.Compare(a.State, b.State) })
	case w.Rejected != "":
		return Recovery{State: Failing, Why: w.Rejected}
	case w.Custom:
		return Recovery{State: Unreplaced, Why: "its controller has created no new Pod"}
	case w.Unlisted == 0 && len(w.Pods) < w.Desired: // a StatefulSet waits while one of its earlier Pods is unready
		return Recovery{State: Failing, Why: "its controller has created no new Pod"}
	}
	return Recovery{State: Starting, Why: "no new Pod exists yet"}
}

// progressOf returns the state of a Pod that does not serve.
func progressOf(p *corev1.Pod) Recovery {
	is := func(s State, why string) Recovery {
		return Recovery{State: s, Why: kube.OneLine("Pod " + p.Name + why)}
	}
	scheduled := kube.PodCondition(p, corev1.PodScheduled)
	if scheduled.Reason == corev1.PodReasonUnschedulable && p.Status.NominatedNodeName == "" {
		return is(Unschedulable, " cannot be scheduled: "+scheduled.Message)
	}
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if w := kube.Waiting(c); w.Failed() && w.Reason != condition.Starting {
			return is(Failing, " on "+p.Spec.NodeName+": "+w.Message)
		}
		// Between two crashes, a container is not waiting. An init container that has succeeded is ready.
		if crashedTwice(c) && (!c.Ready || kube.IsPodReady(p)) {
			return is(Failing, " on "+p.Spec.NodeName+": container "+c.Name+" is crash-looping")
		}
	}
	return is(Starting, " is starting")
}

func owns(e facts.Evicted, p *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(p)
	return owner != nil && string(owner.UID) == e.UID
}

func isReady(p *corev1.Pod) bool { return kube.IsPodReady(p) && p.DeletionTimestamp == nil }

// isStable reports whether a Pod is ready, and not just between two crashes. Many applications crash once at their
// start.
func isStable(p *corev1.Pod, now time.Time) bool {
	return kube.IsStable(p, now) || kube.IsPodReady(p) && !slices.ContainsFunc(p.Status.ContainerStatuses, crashedTwice)
}

func crashedTwice(c corev1.ContainerStatus) bool { return c.RestartCount > 1 }

// serves reports whether a Pod can be relied on to take over from another.
func serves(p *corev1.Pod, now time.Time) bool {
	probed := slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.ReadinessProbe != nil })
	readyFor := now.Sub(kube.PodCondition(p, corev1.PodReady).LastTransitionTime.Time)
	return isReady(p) && (probed || readyFor.Abs() >= trialTime) // the node's clock may be ahead
}
