package kube

import corev1 "k8s.io/api/core/v1"

// NodeCondition returns a Node's condition of the given type. Its status is empty if there is no such condition.
func NodeCondition(node *corev1.Node, kind corev1.NodeConditionType) corev1.NodeCondition {
	for _, c := range node.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.NodeCondition{}
}

// IsNodeReady reports whether a Node's Ready condition is true.
func IsNodeReady(node *corev1.Node) bool {
	return NodeCondition(node, corev1.NodeReady).Status == corev1.ConditionTrue
}

// PodCondition returns a Pod's condition of the given type. Its status is empty if there is no such condition.
func PodCondition(pod *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.PodCondition{}
}

// IsPodReady reports whether a Pod's Ready condition is true.
func IsPodReady(pod *corev1.Pod) bool {
	return PodCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue
}
