package kubeapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// Names of an Object's observed values.
const (
	// deletedValue is set if the object is being deleted, and delayValue holds what delays the deletion.
	deletedValue, delayValue = "deleted", "delay"
	// postponedValue holds the reason why a change must wait although it does not block the plan.
	postponedValue = "postponed"
)

// warningTime is the time limit of a dry run that can only result in a warning.
const warningTime = 2 * time.Second

// observeAbsent checks whether a missing object can be created. A new cluster has nothing that could prevent it.
func (k Object) observeAbsent(ctx context.Context, c *kube.Client, want *unstructured.Unstructured) (
	o resource.Observed, err error,
) {
	o.State = resource.Absent
	if k.API.New {
		return o, nil
	}

	// Only an admission refusal or an invalid patch makes the dry run count as failed. Other errors are expected,
	// because the object's namespace or kind may be created earlier in the same run.
	_, rejection := c.Apply(ctx, want, asDryRun)
	if r := kube.RefusalOf(rejection); r != nil {
		return k.refused(ctx, c, o, r), nil
	}

	o.Blocked, err = conflict(ctx, c, want)
	if err == nil && o.Blocked == "" && k.hasInvalidPatch(rejection) {
		o.Blocked = k.patchRejection(rejection, want)
	}
	return o, err
}

// hasInvalidPatch reports whether the object is patched, and an error means that the API server finds it invalid.
func (k Object) hasInvalidPatch(err error) bool {
	return len(k.Patches) > 0 && kube.RefusalOf(err) == nil && (kube.IsInvalid(err) || kube.IsSchemaViolation(err))
}

func (k Object) patchRejection(err error, want *unstructured.Unstructured) string {
	return fmt.Sprintf("%s: the API server rejects the patched object: %s. Correct or remove the patch",
		strings.Join(k.Patches, ", "), SafeMessage(err, want))
}

// refused blocks an object that admission control rejects.
func (k Object) refused(ctx context.Context, c *kube.Client, o resource.Observed, r *kube.Refusal) resource.Observed {
	by := r.String()
	if k.meta().Kind == secretKind { // the message may quote the content
		by = r.By()
	}
	o.Blocked = "it is rejected by " + by + ". " + c.Remedy(ctx, r, k.meta().Metadata.Namespace)
	o.Temporary = r.Unreachable
	return o
}

// observeDeletion returns the observation of an object that is being deleted, with what delays the deletion. If the
// object is a namespace whose deletion waits for an unavailable aggregated API, the observation is blocked. Waiting
// might never end then, because the server of that API may need Pods in this very namespace.
func observeDeletion(ctx context.Context, c *kube.Client, live *unstructured.Unstructured,
	now time.Time) resource.Observed {
	delay := c.Explain(ctx, "", now, kube.RefOf(live))
	o := resource.Observed{State: resource.Present, Values: map[string]string{deletedValue: "soon", delayValue: delay}}
	if status, _, _ := conditionOf(live, "NamespaceDeletionDiscoveryFailure"); status != "True" {
		return o
	}

	// The condition outlasts its cause by up to a minute, so check which APIServices are unavailable now. If they
	// cannot be listed, the observation is not blocked: apply then waits for the deletion and quotes the condition.
	services, _ := c.List(ctx, kube.Ref{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService"}, "")
	var unavailable []string
	for _, s := range services {
		if status, _, _ := conditionOf(&s, "Available"); status == "False" && len(unavailable) < MaxNames {
			unavailable = append(unavailable, s.GetName())
		}
	}

	if len(unavailable) > 0 {
		o.Temporary = true
		o.Blocked = fmt.Sprintf("it is stuck in Terminating: %s. Repair the unavailable %s, or run: kubectl delete "+
			"apiservice %s", delay, words.Plural(len(unavailable), "APIService", "APIServices"),
			strings.Join(unavailable, " "))
	}
	return o
}

// guardPods checks that the API would admit the new Pods of a DaemonSet or Deployment, and returns the observation o
// with the outcome. live and trial are the workload before and after the change.
//
// If the new Pods would be rejected, a change that replaces existing Pods is blocked, or only postponed if none of them
// is ready. Any other change, such as scaling, gets just a warning, because it removes no Pods that a webhook could
// depend on.
func (k Object) guardPods(ctx context.Context, c *kube.Client, o resource.Observed,
	live, trial *unstructured.Unstructured) (resource.Observed, error) {
	existing, ready := podCounts(live)
	removesPods := existing > 0 && slices.ContainsFunc(resource.DetailsOf[[]fieldDiff](o), fieldDiff.inPodTemplate)
	isWorkload := live.GetKind() == "DaemonSet" || live.GetKind() == "Deployment"
	if !isWorkload || (k.API.New && !removesPods) {
		return o, nil
	}

	if !removesPods { // at most a warning results, which is not worth a long wait
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, warningTime)
		defer cancel()
	}

	refusal, err := c.ReplacementRefusal(ctx, trial)
	switch {
	case err != nil && removesPods:
		return o, resource.TransientError{Err: err}
	case refusal == nil: // the Pods are admitted, or the check failed and could only have warned
		return o, nil
	}

	remedy := c.Remedy(ctx, refusal, live.GetNamespace())
	why := "the change would remove Pods, and their replacements would be rejected by " + refusal.String() + ". " +
		remedy
	if removesPods && ready > 0 {
		o.Blocked = why
		o.Temporary = refusal.Unreachable
		return o, nil
	}

	if removesPods {
		// None of the Pods is ready, which may be the reason why the webhook is down. The step's other objects, such as
		// a corrected ConfigMap, can still repair the existing Pods, so only this change waits.
		o.Values = map[string]string{postponedValue: why}
	}
	o.Warning = fmt.Sprintf("new Pods of %s would be rejected by %s", kube.RefOf(live), refusal)
	o.Remedy = remedy
	return o, nil
}

// podCounts returns the numbers of existing and of ready Pods of a DaemonSet or Deployment.
func podCounts(workload *unstructured.Unstructured) (existing, ready int64) {
	number := func(field string) int64 {
		n, _, _ := unstructured.NestedInt64(workload.Object, "status", field)
		return n
	}
	if workload.GetKind() == "DaemonSet" {
		return number("currentNumberScheduled"), number("numberReady")
	}
	return number("replicas"), number("readyReplicas")
}
