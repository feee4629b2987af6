package kubehealth

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// minRefusedWorkloads is the number of workloads whose containers a runtime must refuse before its node is at fault. A
// single workload may need something that only some nodes have.
const minRefusedWorkloads = 2

// podTemplate identifies the Pods that one controller has made from the same template.
type podTemplate struct {
	controller types.UID
	revision   string // empty for a ReplicaSet, which has only one
}

func templateOf(p *corev1.Pod) (t podTemplate, hasController bool) {
	owner := metav1.GetControllerOfNoCopy(p)
	if owner == nil {
		return podTemplate{}, false
	}
	return podTemplate{controller: owner.UID, revision: p.Labels[appsv1.ControllerRevisionHashLabelKey]}, true
}

// addReady records the node on which a Pod's template works. Two nodes are enough to have one besides any given node.
func (a startAnalysis) addReady(p *corev1.Pod) {
	if t, hasController := templateOf(p); hasController && kube.IsPodReady(p) && len(a.readyOn[t]) < 2 {
		a.readyOn[t] = lists.AppendNew(a.readyOn[t], p.Spec.NodeName)
	}
}

func (a startAnalysis) runsElsewhere(p *corev1.Pod) bool {
	t, _ := templateOf(p) // readyOn has no entry for Pods without a controller
	return slices.ContainsFunc(a.readyOn[t], func(node string) bool { return node != p.Spec.NodeName })
}

// runtimeError returns the error with which the runtime has refused to create or start one of a Pod's containers, or
// "". A program that starts and then exits is not refused.
func runtimeError(p *corev1.Pod) string {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		waiting := kube.Waiting(c)
		if waiting.Reason == condition.ContainerFailed {
			return waiting.Message
		}
		// Between two attempts, only the last state has the error. containerd and Docker each have a name for it.
		last := c.LastTerminationState.Terminated
		if waiting.Reason == condition.Crashed && last != nil &&
			(last.Reason == "StartError" || last.Reason == "ContainerCannotRun") {
			return last.Reason + ": " + last.Message
		}
	}
	return ""
}

// isRefusedOnlyHere reports whether the runtime keeps refusing a Pod that runs on another node, and has started no
// other container since.
func (a startAnalysis) isRefusedOnlyHere(p *corev1.Pod) bool {
	since := kube.PodCondition(p, corev1.PodReady).LastTransitionTime.Time
	othersStart := a.lastContainer[p.Spec.NodeName].After(since.Add(sandboxRetries))
	return runtimeError(p) != "" && a.now.Sub(since) >= CreationTime && !othersStart && a.runsElsewhere(p)
}

// judgeRefusals returns a verdict for each Pod on a node whose runtime refuses several workloads that run elsewhere.
// That outcome shows that the node is at fault, whatever the error says. One of them must be the cluster's own, because
// the user's workloads may all need a file or a device that the node lacks.
func (a startAnalysis) judgeRefusals(pods []*corev1.Pod) map[*corev1.Pod]verdict {
	verdicts := map[*corev1.Pod]verdict{}
	nodeOf := func(p *corev1.Pod) string { return p.Spec.NodeName }
	isSystemPod := func(p *corev1.Pod) bool { return p.Namespace == metav1.NamespaceSystem }
	for _, refused := range lists.Group(lists.Filter(pods, a.isRefusedOnlyHere), nodeOf) {
		refusesSystemPod := slices.ContainsFunc(refused, isSystemPod)
		if !refusesSystemPod || len(lists.Group(refused, capacity.Workload)) < minRefusedWorkloads {
			continue
		}
		for _, p := range refused {
			verdicts[p] = verdict{stage: Container, nodeAtFault: true, message: runtimeError(p)}
		}
	}
	return verdicts
}
