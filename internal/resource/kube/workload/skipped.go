package workload

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
)

// asUnreachable returns the nodes, with those that the run skips shown as unreachable.
func asUnreachable(nodes []*corev1.Node, skipped []string) []*corev1.Node {
	return lists.Map(nodes, func(n *corev1.Node) *corev1.Node {
		if slices.Contains(skipped, n.Name) {
			n = new(*n)
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}}
		}
		return n
	})
}

// nodesOf returns the nodes on which a DaemonSet's controller wants a Pod.
func nodesOf(set *unstructured.Unstructured, nodes []*corev1.Node) []*corev1.Node {
	var d appsv1.DaemonSet
	if runtime.DefaultUnstructuredConverter.FromUnstructured(set.Object, &d) != nil {
		return nodes // without a template, assume all nodes
	}
	pod := &corev1.Pod{Spec: d.Spec.Template.Spec}

	// The controller adds the following tolerations to every Pod, in AddOrUpdateDaemonPodTolerations.
	tolerate := func(effect corev1.TaintEffect, keys ...string) {
		for _, key := range keys {
			pod.Spec.Tolerations = append(pod.Spec.Tolerations,
				corev1.Toleration{Key: key, Operator: corev1.TolerationOpExists, Effect: effect})
		}
	}

	tolerate(corev1.TaintEffectNoExecute, corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable)
	tolerate(corev1.TaintEffectNoSchedule, corev1.TaintNodeDiskPressure, corev1.TaintNodeMemoryPressure,
		corev1.TaintNodePIDPressure, corev1.TaintNodeUnschedulable)
	if pod.Spec.HostNetwork {
		tolerate(corev1.TaintEffectNoSchedule, corev1.TaintNodeNetworkUnavailable)
	}

	affinity := nodeaffinity.GetRequiredNodeAffinity(pod)
	return lists.Filter(nodes, func(n *corev1.Node) bool {
		selected, _ := affinity.Match(n) // the API has validated the affinity
		return selected && capacity.Tolerates(pod.Spec.Tolerations, n.Spec.Taints)
	})
}

// discountNotReadyNodes returns a copy of a DaemonSet whose status does not count the Pods on nodes that are not Ready.
// Such a Pod can still be counted as up to date or ready, and would then hide a broken Pod on a working node.
func discountNotReadyNodes(set *unstructured.Unstructured, nodes []*corev1.Node, pods []*corev1.Pod,
) *unstructured.Unstructured {
	notReady := map[string]bool{}
	for _, n := range nodes {
		notReady[n.Name] = !kube.IsNodeReady(n)
	}

	set = set.DeepCopy()
	// discount subtracts one from each of the status fields, if they count the Pod.
	discount := func(counted bool, fields ...string) {
		for _, field := range fields {
			if n, _, _ := unstructured.NestedInt64(set.Object, "status", field); counted && n > 0 {
				_ = unstructured.SetNestedField(set.Object, n-1, "status", field) // the field exists
			}
		}
	}

	for _, pod := range pods {
		if notReady[pod.Spec.NodeName] && metav1.IsControlledBy(pod, set) {
			// The status counts at most one Pod for each node, so skip any further Pod on this node.
			delete(notReady, pod.Spec.NodeName)
			discount(kube.IsPodReady(pod), availabilityFields(set)...)
			discount(isCurrent(pod, set), "updatedNumberScheduled")
		}
	}
	return set
}

// isCurrent reports whether a Pod was made from the latest template of its DaemonSet.
func isCurrent(pod *corev1.Pod, set *unstructured.Unstructured) bool {
	return pod.Labels["pod-template-generation"] == set.GetAnnotations()["deprecated.daemonset.template.generation"]
}
