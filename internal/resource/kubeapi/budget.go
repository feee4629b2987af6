package kubeapi

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// budget is a PodDisruptionBudget with the status that its controller last reported.
type budget struct {
	namespace, name string
	pods            labels.Selector
	// These are disruptionsAllowed, currentHealthy and desiredHealthy from the status.
	allowed, healthy, needed int64
	// failed is the controller's sync error. If it is set, the counts are meaningless.
	failed string
	// unready is set if unready Pods may always be evicted.
	unready bool
}

// id returns the namespace and name: "default/web".
func (b budget) id() string { return b.namespace + "/" + b.name }

// describe returns the budget's status: "needs 2 healthy Pods and has 2".
func (b budget) describe() string {
	if b.failed != "" {
		return "cannot be evaluated: " + b.failed
	}
	return fmt.Sprintf("needs %d healthy Pods and has %d", b.needed, b.healthy)
}

// allBudgets lists the PodDisruptionBudgets in all namespaces.
func allBudgets(ctx context.Context, c *kube.Client) ([]budget, error) {
	list, err := c.List(ctx, kube.Ref{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"}, "")
	if err != nil {
		return nil, markTransient(fmt.Errorf("reading PodDisruptionBudgets: %w", err))
	}
	var budgets []budget
	for _, u := range list {
		budgets = append(budgets, parseBudget(&u))
	}
	return budgets, nil
}

func parseBudget(u *unstructured.Unstructured) budget {
	b := budget{namespace: u.GetNamespace(), name: u.GetName(), pods: labels.Nothing()}
	// A missing selector matches no Pods. An empty selector matches all Pods in the namespace.
	if m, there, _ := unstructured.NestedMap(u.Object, "spec", "selector"); there {
		var s metav1.LabelSelector
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(m, &s); err == nil {
			if pods, err := metav1.LabelSelectorAsSelector(&s); err == nil {
				b.pods = pods
			}
		}
	}
	b.allowed, _, _ = unstructured.NestedInt64(u.Object, "status", "disruptionsAllowed")
	b.healthy, _, _ = unstructured.NestedInt64(u.Object, "status", "currentHealthy")
	b.needed, _, _ = unstructured.NestedInt64(u.Object, "status", "desiredHealthy")
	policy, _, _ := unstructured.NestedString(u.Object, "spec", "unhealthyPodEvictionPolicy")
	b.unready = policy == "AlwaysAllow"
	if status, reason, message := condition(u, "DisruptionAllowed"); status == "False" && reason == "SyncFailed" {
		b.failed = message
	}
	return b
}

// blockingBudgets returns the budgets that currently prevent the eviction of a Pod: its only budget if that allows no
// disruption, or all of them if it has several. The rules are those of Create in
// pkg/registry/core/pod/storage/eviction.go in Kubernetes v1.37.
func blockingBudgets(pod *unstructured.Unstructured, budgets []budget) []budget {
	if phase := phaseOf(pod); phase == "Pending" || isTerminated(pod) || pod.GetDeletionTimestamp() != nil {
		return nil
	}
	var matching []budget
	for _, b := range budgets {
		if b.namespace == pod.GetNamespace() && b.pods.Matches(labels.Set(pod.GetLabels())) {
			matching = append(matching, b)
		}
	}
	if len(matching) != 1 {
		return matching
	}
	b := matching[0]
	ready, _, _ := condition(pod, "Ready")
	if b.allowed > 0 || ready != "True" && (b.unready || b.healthy >= b.needed && b.needed > 0) {
		return nil
	}
	return matching
}
