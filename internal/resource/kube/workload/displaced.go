package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// awaitUncordon reports whether an apply has drained a node, and some Pods are unschedulable while all others are
// ready. This happens if no other node can take the Pods.
func awaitUncordon(nodes []*corev1.Node, pods []*corev1.Pod) bool {
	drained := func(node *corev1.Node) bool {
		_, leaving := node.Annotations[kubenode.LeavingAnnotation]
		return leaving && node.Spec.Unschedulable
	}
	unschedulable := func(pod *corev1.Pod) bool {
		return kube.PodCondition(pod, corev1.PodScheduled).Reason == corev1.PodReasonUnschedulable
	}
	broken := func(pod *corev1.Pod) bool {
		return !unschedulable(pod) && !kube.IsPodReady(pod) && pod.DeletionTimestamp == nil
	}
	return slices.ContainsFunc(nodes, drained) && slices.ContainsFunc(pods, unschedulable) &&
		!slices.ContainsFunc(pods, broken)
}

// stoppedByShutdown reports whether a kubelet terminated or rejected a Pod during a graceful node shutdown. Such a Pod
// is replaced, but stays in the API until it is garbage-collected. The reasons are those of pkg/kubelet/nodeshutdown.
func stoppedByShutdown(pod *corev1.Pod) bool {
	s := pod.Status
	return s.Phase == corev1.PodSucceeded ||
		(s.Phase == corev1.PodFailed && (s.Reason == "Terminated" || s.Reason == "NodeShutdown"))
}
