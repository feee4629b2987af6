package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
)

// awaitingNodes returns the number of unschedulable Pods, provided that a node is cordoned or unreachable and that
// another Pod is ready. Otherwise it returns 0.
func awaitingNodes(nodes []*corev1.Node, pods []*corev1.Pod) int64 {
	away := func(node *corev1.Node) bool {
		return node.Spec.Unschedulable || kube.NodeCondition(node, corev1.NodeReady).Status == corev1.ConditionUnknown
	}
	serves := func(pod *corev1.Pod) bool { return kube.IsPodReady(pod) && pod.DeletionTimestamp == nil }
	if !slices.ContainsFunc(nodes, away) || !slices.ContainsFunc(pods, serves) {
		return 0
	}
	return int64(lists.Count(pods, func(pod *corev1.Pod) bool {
		return kube.PodCondition(pod, corev1.PodScheduled).Reason == corev1.PodReasonUnschedulable
	}))
}
