package kube

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// NodeCondition returns a Node's condition of the given type. Its status is empty if there is no such condition.
func NodeCondition(node *corev1.Node, kind corev1.NodeConditionType) corev1.NodeCondition {
	return lists.First(node.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == kind })
}

// IsNodeReady reports whether a Node's Ready condition is true.
func IsNodeReady(node *corev1.Node) bool {
	return NodeCondition(node, corev1.NodeReady).Status == corev1.ConditionTrue
}

// PodCondition returns a Pod's condition of the given type. Its status is empty if there is no such condition.
func PodCondition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	return lists.First(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind })
}

// IsPodReady reports whether a Pod's Ready condition is true.
func IsPodReady(pod *corev1.Pod) bool {
	return PodCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue
}
