package kubeapi

import (
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// podID returns the namespace and name of a Pod: "default/web-1".
func podID(pod *unstructured.Unstructured) string { return pod.GetNamespace() + "/" + pod.GetName() }

func phaseOf(pod *unstructured.Unstructured) string {
	phase, _, _ := unstructured.NestedString(pod.Object, "status", "phase")
	return phase
}

// isTerminated reports whether a Pod has succeeded or failed and will not run again.
func isTerminated(pod *unstructured.Unstructured) bool {
	phase := phaseOf(pod)
	return phase == "Succeeded" || phase == "Failed"
}

// staysOnNode reports whether a drain skips a Pod. It skips DaemonSet Pods, which would be re-created immediately,
// mirror Pods of static Pods (MirrorPodAnnotationKey in k8s.io/api/core/v1), and terminated Pods. The filters in
// k8s.io/kubectl/pkg/drain are similar, but they delete terminated Pods and recognize only Kubernetes' built-in
// DaemonSets.
func staysOnNode(pod *unstructured.Unstructured) bool {
	_, mirror := pod.GetAnnotations()["kubernetes.io/config.mirror"]
	owner := metav1.GetControllerOfNoCopy(pod)
	return mirror || isTerminated(pod) || owner != nil && owner.Kind == "DaemonSet"
}

// evictablePods returns the Pods that a drain must evict, sorted by name.
func evictablePods(pods []unstructured.Unstructured) []*unstructured.Unstructured {
	var list []*unstructured.Unstructured
	for i := range pods {
		if !staysOnNode(&pods[i]) {
			list = append(list, &pods[i])
		}
	}
	slices.SortFunc(list, func(a, b *unstructured.Unstructured) int { return strings.Compare(podID(a), podID(b)) })
	return list
}

// hasEmptyDir reports whether a Pod has an emptyDir volume, whose data is lost with the Pod.
func hasEmptyDir(pod *unstructured.Unstructured) bool {
	volumes, _, _ := unstructured.NestedSlice(pod.Object, "spec", "volumes")
	return slices.ContainsFunc(volumes, func(v any) bool {
		m, _ := v.(map[string]any)
		_, there := m["emptyDir"]
		return there
	})
}

// ignoresCordons reports whether a Pod can be scheduled on cordoned nodes (Filter in
// pkg/scheduler/framework/plugins/nodeunschedulable, Kubernetes v1.37).
func ignoresCordons(pod *unstructured.Unstructured) bool {
	tolerations, _, _ := unstructured.NestedSlice(pod.Object, "spec", "tolerations")
	return slices.ContainsFunc(tolerations, func(t any) bool {
		m, _ := t.(map[string]any)
		key, _ := m["key"].(string)
		effect, _ := m["effect"].(string)
		value, _ := m["value"].(string)
		return (effect == "" || effect == "NoSchedule") && (key == "" && m["operator"] == "Exists" ||
			key == "node.kubernetes.io/unschedulable" && (m["operator"] == "Exists" || value == ""))
	})
}

// terminationSlack is the time after its grace period for which a Pod may still be listed, because the kubelet must
// first report the termination to the API.
const terminationSlack = 10 * time.Second

// explainTerminating explains why a terminating Pod still exists, and what to do. If unreachable is not empty, it
// explains why the kubelet cannot confirm the termination.
func explainTerminating(pod *unstructured.Unstructured, unreachable string, now time.Time) (why, remedy string) {
	grace := int64(0)
	if g := pod.GetDeletionGracePeriodSeconds(); g != nil {
		grace = *g
	}
	until := pod.GetDeletionTimestamp().Time
	switch {
	case unreachable != "":
		return "is terminating, but its kubelet is unresponsive: " + unreachable,
			"A Pod on an unreachable host stays Terminating until the host is reachable again or its node is removed from the cluster"
	case len(pod.GetFinalizers()) > 0:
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
func describeFinalizers(u *unstructured.Unstructured) string {
	return plural(len(u.GetFinalizers()), "the finalizer ", "the finalizers ") + strings.Join(u.GetFinalizers(), ", ")
}

func plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// someOf joins the first few names and adds the number of omitted names.
func someOf(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
