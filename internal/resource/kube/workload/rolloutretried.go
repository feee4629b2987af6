package workload

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// RolloutRetried makes a controller create the Pods that admission control rejected earlier and now admits. After
// repeated failures, controllers wait up to 1,000 s before the next attempt, unless the workload changes.
type RolloutRetried struct {
	Of Rollout `json:"of"`
}

// retryAnnotation is set and removed again to wake a controller.
const retryAnnotation = "kubewright.dev/retry"

// ID is named after the workload.
func (r RolloutRetried) ID() resource.ID {
	return resource.ID{Kind: "rollout-retried", Name: r.Of.ref().String()}
}

// Observe returns Absent if a retry is due. It leaves read errors for the probe to report.
func (r RolloutRetried) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, u := r.backingOff(ctx, env)
	return resource.PresentIf(u == nil), nil
}

// backingOff returns the workload if its controller failed to create Pods that would now be admitted, and else nil.
func (r RolloutRetried) backingOff(ctx context.Context, env *resource.Env) (*kube.Client, *unstructured.Unstructured) {
	c, err := r.Of.API.Open(ctx, env)
	if err != nil {
		return nil, nil
	}
	u, err := c.Get(ctx, r.Of.ref())
	if err != nil || !lacksPods(u) || !c.Quotes(ctx, env.Kernel.Now(), r.Of.ref()).Has(failedCreate) {
		return nil, nil
	}
	if refusal, err := c.ReplacementRefusal(ctx, u); refusal != nil || err != nil {
		return nil, nil
	}
	return c, u
}

// Diff reports the retry.
func (r RolloutRetried) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State != resource.Present,
		resource.Change{What: "Pods", Old: "missing", New: "created", Why: "their controller is backing off"})
}

// Apply wakes a controller that is backing off by changing the objects that own the Pods, and waits for the Pods to be
// created. It does nothing if no retry is due any more.
func (r RolloutRetried) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, workload := r.backingOff(ctx, env)
	if workload == nil {
		return nil
	}
	owners, err := podOwners(ctx, c, workload)
	if err != nil {
		return kubeapi.MarkTransient(fmt.Errorf("listing the ReplicaSets of %s: %w", r.Of.ref(), err))
	}

	for _, owner := range owners {
		// Set the annotation and remove it again, so that the object ends up unchanged.
		for _, value := range []string{`"now"`, "null"} {
			patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, retryAnnotation, value)
			if _, err := c.Patch(ctx, owner, types.MergePatchType, patch); err != nil {
				return kubeapi.MarkTransient(fmt.Errorf("annotating %s: %w", owner, err))
			}
		}
	}

	_, err = resource.Poll(ctx, env, time.Second, 2*roundTime, func(ctx context.Context) (string, error) {
		if _, workload := r.backingOff(ctx, env); workload != nil {
			return "waiting for the controller to create the Pods", nil
		}
		return "", nil
	})
	return err
}

// WhyNot explains why the Pods are still missing.
func (r RolloutRetried) WhyNot(ctx context.Context, env *resource.Env) string {
	why, _ := r.Of.Check(ctx, env)
	return why.Message
}

// podOwners returns a DaemonSet itself, or the ReplicaSets of a Deployment that want Pods.
func podOwners(ctx context.Context, c *kube.Client, u *unstructured.Unstructured) (owners []kube.Ref, err error) {
	if u.GetKind() == "DaemonSet" {
		return []kube.Ref{kube.RefOf(u)}, nil
	}
	sets := kube.Ref{APIVersion: "apps/v1", Kind: "ReplicaSet", Namespace: u.GetNamespace()}
	err = c.Each(ctx, sets, func(set *unstructured.Unstructured) {
		if n, _, _ := unstructured.NestedInt64(set.Object, "spec", "replicas"); n > 0 && metav1.IsControlledBy(set, u) {
			owners = append(owners, kube.RefOf(set))
		}
	})
	return owners, err
}
