package drain

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/labelindex"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// budget is a PodDisruptionBudget with its parsed selector.
type budget struct {
	*policyv1.PodDisruptionBudget
	pods labels.Selector
}

// syncError returns the error of the budget's controller, or "". After an error, the counts in the status are
// meaningless.
func (b budget) syncError() string {
	c := meta.FindStatusCondition(b.Status.Conditions, policyv1.DisruptionAllowedCondition)
	if c != nil && c.Status == metav1.ConditionFalse && c.Reason == policyv1.SyncFailedReason {
		return c.Message
	}
	return ""
}

// describe returns the budget's status: "needs 2 healthy Pods and has 2".
func (b budget) describe() string {
	if failed := b.syncError(); failed != "" {
		return "cannot be evaluated: " + failed
	}
	return fmt.Sprintf("needs %d healthy Pods and has %d", b.Status.DesiredHealthy, b.Status.CurrentHealthy)
}

// allowsUnready reports whether an unready Pod may be evicted although the budget allows no disruption.
func (b budget) allowsUnready() bool {
	policy := b.Spec.UnhealthyPodEvictionPolicy
	return (policy != nil && *policy == policyv1.AlwaysAllow) ||
		(b.Status.CurrentHealthy >= b.Status.DesiredHealthy && b.Status.DesiredHealthy > 0)
}

// budgetIndex finds the budgets of a Pod.
type budgetIndex = labelindex.Selectors[budget]

// readBudgets lists the PodDisruptionBudgets in the given namespaces, which must not repeat. To list those of the whole
// cluster, pass metav1.NamespaceAll alone.
func readBudgets(ctx context.Context, c *kube.Client, namespaces ...string) (budgetIndex, error) {
	budgets := budgetIndex{}
	for _, namespace := range namespaces {
		list, err := c.Budgets(ctx, namespace)
		if err != nil {
			return nil, kubeapi.MarkTransient(fmt.Errorf("reading PodDisruptionBudgets: %w", err))
		}
		for _, b := range list {
			// A missing or invalid selector matches no Pods. An empty selector matches all Pods in the namespace.
			if selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector); err == nil {
				budgets.Add([]string{b.Namespace}, selector, budget{b, selector})
			}
		}
	}
	return budgets, nil
}

// budgetsOf returns the budgets that apply to the eviction of a Pod, sorted by name. None does unless the Pod runs.
func budgetsOf(pod *corev1.Pod, budgets budgetIndex) []budget {
	if pod.Status.Phase == corev1.PodPending || kube.IsTerminated(pod) || pod.DeletionTimestamp != nil {
		return nil
	}

	var matching []budget
	for _, b := range budgets.Candidates(pod.Namespace, pod.Labels) {
		if b.Namespace == pod.Namespace && b.pods.Matches(labels.Set(pod.Labels)) {
			matching = append(matching, b)
		}
	}
	slices.SortFunc(matching, func(a, b budget) int { return strings.Compare(a.Name, b.Name) })
	return matching
}

// blockingBudgets returns the budgets that currently prevent the eviction of a Pod: its only budget if that allows no
// disruption, or all of them if it has several. The rules are those of Create in
// pkg/registry/core/pod/storage/eviction.go in Kubernetes v1.37.
func blockingBudgets(pod *corev1.Pod, budgets budgetIndex) []budget {
	matching := budgetsOf(pod, budgets)
	if len(matching) != 1 {
		return matching
	}
	if b := matching[0]; b.Status.DisruptionsAllowed > 0 || (!kube.IsPodReady(pod) && b.allowsUnready()) {
		return nil
	}
	return matching
}

// addBudgets sets each Pod's Budget and, if a budget prevents its eviction now, the reason in Blocked. It makes no
// forecast: Rook opens the budget of a node's OSDs only after the first of them is down.
func addBudgets(pods []replicas.Pod, budgets budgetIndex) {
	for i, p := range pods {
		if matching := budgetsOf(p.Pod, budgets); len(matching) > 0 {
			pods[i].Budget = kube.NameOf(matching[0])
			pods[i].BudgetHasOwner = len(matching[0].OwnerReferences) > 0
		}
		if blocking := blockingBudgets(p.Pod, budgets); len(blocking) > 0 {
			pods[i].Blocked, _ = explainBudgets(blocking, p.Tied)
		}
	}
}

// budgetRemedy is the advice for a budget that allows no eviction.
const budgetRemedy = "A PodDisruptionBudget allows an eviction only if more Pods are healthy than it requires: add " +
	"capacity on other nodes, add replicas, or relax the budget"

// explainBudgets explains why the budgets of a Pod block its eviction, and what to do. There must be at least one.
func explainBudgets(blocking []budget, tied bool) (why, remedy string) {
	if len(blocking) > 1 {
		names := lists.Map(blocking, func(b budget) string { return kube.NameOf(b) })
		return "cannot be evicted because it has several PodDisruptionBudgets: " + strings.Join(names, ", "),
			"Delete all but one of the PodDisruptionBudgets that select the same Pod"
	}

	why = fmt.Sprintf("PodDisruptionBudget %s %s", kube.NameOf(blocking[0]), blocking[0].describe())
	if tied {
		return why + "; the Pod is tied to this node", "Pods that are tied to this node cannot start elsewhere: " +
			"relax their PodDisruptionBudget, or scale the workload down during the drain"
	}
	return why, budgetRemedy
}
