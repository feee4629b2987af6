// Package replicas follows the workloads that a change to a node can harm. It records their baseline, decides which
// Pods a drain may evict now, and compares the outcome with the baseline. It changes nothing; package drain evicts.
package replicas

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// A Pod without a readiness probe counts as serving only after trialTime. Such a Pod is ready for a moment even if it
// crashes at once.
const trialTime = 5 * time.Second

// Workload is the current state of a Pod's direct controller. Its zero value stands for one that was deleted.
type Workload struct {
	// Revision is the revision in which a StatefulSet creates Pods.
	Revision string
	// Desired is the controller's number of replicas. Total also counts the other ReplicaSets of its Deployment.
	Desired, Total int
	// Custom is true for a kind other than ReplicaSet and StatefulSet. Desired and Total are then upper bounds.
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

// wantsSeveral reports whether the workload wants more than one replica. A custom controller wants as many as it had.
func (w Workload) wantsSeveral(before facts.Evicted) bool {
	return w.Total > 1 && (!w.Custom || before.Replicated)
}

// serving counts the Pods that can be relied on.
func (w Workload) serving(now time.Time) int {
	return w.Unlisted + lists.Count(w.Pods, func(p *corev1.Pod) bool { return serves(p, now) })
}

// Pod is a Pod that must leave a node, with the facts that its own object does not show.
type Pod struct {
	*corev1.Pod
	// Tied is true if a volume or the Pod's own settings allow no other node.
	Tied bool
	// ExclusiveClaims names the claims that only one node can use at a time.
	ExclusiveClaims []string
	// Budget names the PodDisruptionBudget that selects the Pod, if any. Blocked explains why it forbids the eviction.
	Budget  string
	Blocked string
	// BudgetHasOwner is true if an operator maintains the budget, and so may open it during the drain.
	BudgetHasOwner bool
}

// RunsToCompletion reports whether a Pod's work is lost if it is evicted, as that of a Job is.
func RunsToCompletion(p *corev1.Pod) bool {
	return p.Spec.RestartPolicy == corev1.RestartPolicyNever || p.Spec.RestartPolicy == corev1.RestartPolicyOnFailure
}

// SharedClaim returns one of the exclusive claims that another of the Pods also uses, or "".
func (p Pod) SharedClaim(others []*corev1.Pod) string {
	for _, other := range others {
		for _, v := range other.Spec.Volumes {
			claim := v.PersistentVolumeClaim
			if other.UID != p.UID && claim != nil && slices.Contains(p.ExclusiveClaims, claim.ClaimName) {
				return claim.ClaimName
			}
		}
	}
	return ""
}

func owns(e facts.Evicted, p *corev1.Pod) bool { return controllerOf(p) == e.UID }

// controllerOf returns the UID of a Pod's controller, or "".
func controllerOf(p *corev1.Pod) string {
	if owner := metav1.GetControllerOfNoCopy(p); owner != nil {
		return string(owner.UID)
	}
	return ""
}

func isReady(p *corev1.Pod) bool { return kube.IsPodReady(p) && p.DeletionTimestamp == nil }

// isStable reports whether a Pod is ready, and not just between two crashes. Many applications crash once at their
// start.
func isStable(p *corev1.Pod, now time.Time) bool {
	if kube.IsStable(p, now) {
		return true
	}
	return kube.IsPodReady(p) && !slices.ContainsFunc(p.Status.ContainerStatuses, crashedTwice)
}

func crashedTwice(c corev1.ContainerStatus) bool { return c.RestartCount > 1 }

// serves reports whether a Pod can be relied on to take over from another.
func serves(p *corev1.Pod, now time.Time) bool {
	probed := slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.ReadinessProbe != nil })
	readyFor := now.Sub(kube.PodCondition(p, corev1.PodReady).LastTransitionTime.Time)
	return isReady(p) && (probed || readyFor.Abs() >= trialTime) // the node's clock may be ahead
}
