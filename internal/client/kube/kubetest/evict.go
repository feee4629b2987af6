package kubetest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// evict deletes a Pod if its PodDisruptionBudget allows it, and decrements the budget's allowed disruptions. Only the
// test can raise them again. It follows Create in pkg/registry/core/pod/storage/eviction.go, Kubernetes v1.37.
func (a *API) evict(r *http.Request, ref kube.Ref, pod map[string]any) (map[string]any, *Failure) {
	var eviction policyv1.Eviction
	if err := json.NewDecoder(r.Body).Decode(&eviction); err != nil {
		return nil, &Failure{Code: http.StatusBadRequest, Reason: metav1.StatusReasonBadRequest, Message: err.Error()}
	}

	var options metav1.DeleteOptions
	if eviction.DeleteOptions != nil {
		options = *eviction.DeleteOptions
	}
	u := unstructured.Unstructured{Object: pod}
	phase, _, _ := unstructured.NestedString(pod, "status", "phase")
	// Budgets do not protect a Pod that is not running or is already being deleted.
	if phase == "Pending" || phase == "Succeeded" || phase == "Failed" || u.GetDeletionTimestamp() != nil {
		return a.remove(ref, pod, options)
	}

	budgets := a.budgets(u)
	switch {
	case len(budgets) > 1: // the real API reports this failure with a successful HTTP status
		return map[string]any{
			"apiVersion": "v1", "kind": "Status", "metadata": map[string]any{}, "status": "Failure",
			"code": http.StatusInternalServerError,
			"message": "This pod has more than one PodDisruptionBudget, which the eviction subresource does not " +
				"support.",
		}, nil

	case len(budgets) == 1:
		budget := budgets[0]
		if budget.Status.DisruptionsAllowed == 0 {
			return nil, &Failure{
				Code: http.StatusTooManyRequests, Reason: metav1.StatusReasonTooManyRequests,
				Message: "Cannot evict pod as it would violate the pod's disruption budget.",
				Details: &metav1.StatusDetails{Causes: []metav1.StatusCause{{
					Type: policyv1.DisruptionBudgetCause,
					Message: fmt.Sprintf("The disruption budget %s needs %d healthy pods and has %d currently",
						budget.Name, budget.Status.DesiredHealthy, budget.Status.CurrentHealthy),
				}}},
			}
		}

		budgetRef := kube.Ref{APIVersion: "policy/v1", Kind: "PodDisruptionBudget", Namespace: budget.Namespace,
			Name: budget.Name}
		updated := (&unstructured.Unstructured{Object: a.objects[budgetRef]}).DeepCopy().Object
		merge(updated, map[string]any{
			"status": map[string]any{"disruptionsAllowed": int64(budget.Status.DisruptionsAllowed - 1)}})
		if len(options.DryRun) == 0 {
			a.store(budgetRef, updated)
		}
	}

	if _, failure := a.remove(ref, pod, options); failure != nil {
		return nil, failure
	}
	return map[string]any{"apiVersion": "v1", "kind": "Status", "metadata": map[string]any{}, "status": "Success",
		"code": http.StatusCreated}, nil
}

// budgets returns the PodDisruptionBudgets that select a Pod.
func (a *API) budgets(pod unstructured.Unstructured) []policyv1.PodDisruptionBudget {
	var list []policyv1.PodDisruptionBudget
	for r, o := range a.objects {
		if r.Kind != "PodDisruptionBudget" || r.Namespace != pod.GetNamespace() {
			continue
		}
		var b policyv1.PodDisruptionBudget
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o, &b); err != nil {
			panic(fmt.Sprintf("invalid test object: %v", err))
		}
		if s, err := metav1.LabelSelectorAsSelector(b.Spec.Selector); err == nil &&
			s.Matches(labels.Set(pod.GetLabels())) {
			list = append(list, b)
		}
	}
	return list
}

// remove deletes an object. An object with finalizers, or a Pod with a grace period, stays terminating until the test
// removes it. A deletion with grace period 0 overrides the Pod's grace period.
func (a *API) remove(ref kube.Ref, stored map[string]any, options metav1.DeleteOptions) (map[string]any, *Failure) {
	u := (&unstructured.Unstructured{Object: stored}).DeepCopy()
	if p := options.Preconditions; p != nil && p.UID != nil && *p.UID != u.GetUID() {
		return nil, &Failure{Code: http.StatusConflict, Reason: metav1.StatusReasonConflict,
			Message: "the UID in the precondition does not match"}
	}
	if len(options.DryRun) > 0 {
		return stored, nil
	}

	grace, hasGracePeriod, _ := unstructured.NestedInt64(u.Object, "spec", "terminationGracePeriodSeconds")
	if options.GracePeriodSeconds != nil {
		grace = *options.GracePeriodSeconds
		hasGracePeriod = *options.GracePeriodSeconds > 0
	}
	staysTerminating := len(u.GetFinalizers()) > 0 || (ref.Kind == "Pod" && hasGracePeriod)
	if !staysTerminating {
		delete(a.objects, ref)
		return stored, nil
	}

	// A repeated deletion can only shorten the grace period.
	isFirstDeletion := u.GetDeletionTimestamp() == nil
	previousGrace := u.GetDeletionGracePeriodSeconds()
	if isFirstDeletion || (previousGrace != nil && *previousGrace > grace) {
		deadline := metav1.NewTime(time.Now().Add(time.Duration(grace) * time.Second))
		u.SetDeletionTimestamp(&deadline)
		u.SetDeletionGracePeriodSeconds(&grace)
		a.store(ref, u.Object)
	}
	return u.Object, nil
}
