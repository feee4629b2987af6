package drain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource"
)

// staysOnNode reports whether a drain skips a Pod. It skips DaemonSet Pods, which would be re-created immediately,
// mirror Pods of static Pods, and terminated Pods. The filters in k8s.io/kubectl/pkg/drain are similar, but they
// delete terminated Pods and recognize only Kubernetes' built-in DaemonSets.
func staysOnNode(pod *corev1.Pod) bool {
	_, mirror := pod.Annotations[corev1.MirrorPodAnnotationKey]
	owner := metav1.GetControllerOfNoCopy(pod)
	return mirror || kube.IsTerminated(pod) || (owner != nil && owner.Kind == "DaemonSet")
}

// workloadsOf returns the sorted names of the workloads of Pods. A Pod without a controller stands for itself.
func workloadsOf(pods []*corev1.Pod) (names []string) {
	for _, pod := range pods {
		names = append(names, cmp.Or(capacity.Workload(pod), "Pod "+kube.NameOf(pod)))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// hasEmptyDir reports whether a Pod has an emptyDir volume, whose data is lost with the Pod.
func hasEmptyDir(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.EmptyDir != nil })
}

// terminationSlack is the time after its grace period for which a Pod may still be listed, because the kubelet must
// first report the termination to the API.
const terminationSlack = 10 * time.Second

// ExplainTerminating explains why a terminating Pod still exists, and what to do. If unreachable is not empty, it
// explains why the kubelet cannot confirm the termination.
func ExplainTerminating(pod *corev1.Pod, unreachable string, now time.Time) (why, remedy string) {
	grace := int64(0)
	if g := pod.DeletionGracePeriodSeconds; g != nil {
		grace = *g
	}

	until := pod.DeletionTimestamp.Time
	switch {
	case unreachable != "":
		return "is terminating, but its kubelet is unresponsive: " + unreachable,
			"A Pod on an unreachable host stays Terminating until the host is reachable again or its node is removed from the cluster"
	case len(pod.Finalizers) > 0:
		return "is terminating, but blocked by " + describeFinalizers(pod),
			"Wait for the controller that owns the finalizer, or remove the finalizer manually: kubectl --namespace NAMESPACE edit pod NAME"
	case now.After(until.Add(terminationSlack)):
		return fmt.Sprintf("is still terminating although its grace period ended at %s", until.UTC().Format(time.TimeOnly)+" UTC"),
			"Run \"journalctl -u kubelet\" on the node to see why a Pod is stuck terminating"
	}
	return fmt.Sprintf("may take %s to terminate (its terminationGracePeriodSeconds)", time.Duration(grace)*time.Second),
		"Wait longer for Pods with a long grace period"
}

// describeFinalizers names the finalizers that block the deletion of an object.
func describeFinalizers(o metav1.Object) string {
	names := o.GetFinalizers()
	return words.Plural(len(names), "the finalizer ", "the finalizers ") + strings.Join(names, ", ")
}

// unresponsiveReason returns the details of the Ready condition if the kubelet has stopped reporting. It is empty if
// the kubelet reports, whether or not the node is Ready.
func unresponsiveReason(node *corev1.Node) string {
	if c := kube.NodeCondition(node, corev1.NodeReady); c.Status == corev1.ConditionUnknown {
		return resource.WithReason(c.Reason, c.Message)
	}
	return ""
}
