package kube

import (
	"context"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
)

// ReplacementRefusal checks with a server-side dry run whether the controller of a DaemonSet, Deployment or ReplicaSet
// could create a Pod from its template after one of its Pods was removed. It returns nil if admission control has no
// objection, which includes a namespace or a service account that does not exist yet. An error means that the API
// server gave no answer, for example because a webhook hangs.
func (c *Client) ReplacementRefusal(ctx context.Context, workload *unstructured.Unstructured) (*Refusal, error) {
	template, _, err := unstructured.NestedMap(workload.Object, "spec", "template")
	if template == nil || err != nil {
		return nil, err
	}

	// Policies often depend on a Pod's owner and creator, so the request imitates the controller's.
	ownerKind := "ReplicaSet"
	account := "replicaset-controller"
	if workload.GetKind() == "DaemonSet" {
		ownerKind = "DaemonSet"
		account = "daemon-set-controller"
	}

	pod := unstructured.Unstructured{Object: template}
	pod.SetAPIVersion("v1")
	pod.SetKind("Pod")
	pod.SetNamespace(workload.GetNamespace())
	pod.SetName(workload.GetName() + "-dry-run")
	pod.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "apps/v1", Kind: ownerKind, Name: workload.GetName(),
		UID: workload.GetUID(), Controller: new(true)}})
	body, err := json.Marshal(pod.Object)
	if err != nil {
		return nil, err
	}

	err = c.rest.Post().AbsPath("/api/v1/namespaces", workload.GetNamespace(), "pods").
		Param("dryRun", metav1.DryRunAll).SetHeader("Content-Type", "application/json").
		SetHeader("Impersonate-User", "system:serviceaccount:kube-system:"+account).Body(body).Do(ctx).Error()

	refusal := RefusalOf(err)
	code := status(err)
	switch {
	case refusal != nil && refusal.quotaIsOnlyFull(): // the removed Pod makes room for its replacement
		return nil, nil
	case refusal != nil:
		return refusal, nil
	case code == http.StatusUnprocessableEntity: // a LimitRange or a webhook made the Pod invalid
		return &Refusal{Kind: byValidation, Message: OneLine(err.Error())}, nil
	case err == nil, code == http.StatusForbidden, code == http.StatusNotFound, code == http.StatusConflict:
		// None of these errors is a refusal: a service account, a namespace or a permission is missing, or a Pod has
		// the name already.
		return nil, nil
	}
	return nil, fmt.Errorf("cannot check whether new Pods of %s would be admitted (an admission webhook may be "+
		"unresponsive): %w", RefOf(workload), err)
}
