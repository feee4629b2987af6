package workload

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
)

// maxCountedPods limits the Pods that are listed to verify a workload's status. Without a limit, every plan for a large
// cluster would read several Pods per node.
const maxCountedPods = 100

// correctReadyCounts lowers the counts in a workload's status to the number of its Pods that are ready. Only the
// controller manager updates these counts, so they are outdated while it has no leader: for example, just after a
// control plane host has lost power.
func correctReadyCounts(ctx context.Context, c *kube.Client, workload *unstructured.Unstructured) error {
	reported := availablePods(workload)
	// A count of zero cannot be too high, and listing very many Pods for every plan is too expensive.
	if reported == 0 || reported > maxCountedPods {
		return nil
	}

	pods, err := workloadPods(ctx, c, kube.Current, workload)
	if err != nil {
		return fmt.Errorf("listing the Pods of %s %s: %w", workload.GetKind(), kube.NameOf(workload), err)
	}
	ready := int64(lists.Count(pods, kube.IsPodReady))
	for _, field := range availabilityFields(workload) {
		n, _, _ := unstructured.NestedInt64(workload.Object, "status", field)
		if err := unstructured.SetNestedField(workload.Object, min(n, ready), "status", field); err != nil {
			return err
		}
	}
	return nil
}

// availablePods returns the number of available Pods according to a workload's status.
func availablePods(u *unstructured.Unstructured) (available int64) {
	for _, field := range availabilityFields(u) {
		n, _, _ := unstructured.NestedInt64(u.Object, "status", field)
		available = max(available, n)
	}
	return available
}

// updatedPods returns the number of Pods of the latest revision according to a workload's status.
func updatedPods(u *unstructured.Unstructured) int64 {
	field := "updatedReplicas"
	if u.GetKind() == "DaemonSet" {
		field = "updatedNumberScheduled"
	}
	n, _, _ := unstructured.NestedInt64(u.Object, "status", field)
	return n
}

// availabilityFields returns the status fields that count a workload's available Pods.
func availabilityFields(u *unstructured.Unstructured) []string {
	if u.GetKind() == "DaemonSet" {
		// A Pod is available only after minReadySeconds, which paces the rollout. A joining node need not wait for
		// that.
		return []string{"numberAvailable", "numberReady"}
	}
	return []string{"availableReplicas"}
}
