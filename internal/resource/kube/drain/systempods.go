package drain

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// admissionTime is how long a drain waits for new system Pods to be admitted. The previous drain may just have moved a
// webhook's only Pod.
const admissionTime = 2 * time.Minute

// isSystemPod reports whether the cluster itself depends on a Pod.
func isSystemPod(pod *corev1.Pod) bool {
	return pod.Namespace == metav1.NamespaceSystem || strings.HasPrefix(pod.Spec.PriorityClassName, "system-")
}

// irreplaceableError reports that a system Pod must stay because its replacement would be rejected.
type irreplaceableError struct {
	refusal *kube.Refusal
	remedy  string
}

func (e irreplaceableError) Error() string {
	return "its replacement would be rejected by " + e.refusal.String()
}

// checkReplaceable returns an irreplaceableError for a ready system Pod that its controller could not replace. It
// checks the Pods of ReplicaSets and of Kubewright's DaemonSets; other controllers do not create Pods from their
// templates alone.
func checkReplaceable(ctx context.Context, c *kube.Client, pod *corev1.Pod) error {
	if !isSystemPod(pod) || !kube.IsPodReady(pod) || pod.DeletionTimestamp != nil {
		return nil
	}
	owner := metav1.GetControllerOfNoCopy(pod)
	createdFromTemplate := owner != nil && owner.APIVersion == "apps/v1" &&
		(owner.Kind == "ReplicaSet" || owner.Kind == "DaemonSet")
	if !createdFromTemplate {
		return nil
	}

	controller, err := c.Get(ctx, kube.Ref{APIVersion: "apps/v1", Kind: owner.Kind, Namespace: pod.Namespace,
		Name: owner.Name})
	switch {
	case kube.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("reading %s %s: %w", owner.Kind, owner.Name, err)
	case owner.Kind == "DaemonSet" && controller.GetLabels()[kubeapi.ManagedByLabel] != kubeapi.ManagedBy:
		return nil
	}

	refusal, err := c.ReplacementRefusal(ctx, controller)
	if refusal != nil {
		return irreplaceableError{refusal: refusal, remedy: c.Remedy(ctx, refusal, pod.Namespace)}
	}
	return err
}

// waitUntilReplaceable waits until all system Pods that must leave the node could be replaced. It runs before the
// cordon, because whatever rejects system Pods probably rejects the other Pods too.
func (d Drain) waitUntilReplaceable(ctx context.Context, env *resource.Env) error {
	limit := min(d.Limit(), admissionTime)
	remedy := ""
	why, err := resource.Poll(ctx, env, drainPollInterval, limit, func(ctx context.Context) (string, error) {
		c, err := d.API.Open(ctx, env)
		if err != nil {
			return "", err
		}
		pods, err := c.PodsOn(ctx, d.Node)
		if err != nil {
			return "", kubeapi.MarkTransient(fmt.Errorf("listing the Pods on %s: %w", d.Node, err))
		}

		for _, pod := range d.podsToEvict(pods) {
			if err := checkReplaceable(ctx, c, pod); err != nil {
				if e, ok := errors.AsType[irreplaceableError](err); ok {
					remedy = ". " + e.remedy
				}
				return fmt.Sprintf("Pod %s must stay: %v", kube.NameOf(pod), err), nil
			}
		}
		return "", nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("no Pod was evicted from %s within %s: %s%s", d.Node, limit, why, remedy)
	}
	return err
}
