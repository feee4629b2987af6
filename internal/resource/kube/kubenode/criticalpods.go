package kubenode

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// CriticalPodsRun checks, with the kubelet's credentials, that the node's network Pods are ready again after a change
// of container runtime. Node readiness is not enough: a node is Ready as soon as a runtime responds, even if the
// runtime cannot start containers.
type CriticalPodsRun struct {
	API  kubeapi.API `json:"api"`
	Node string      `json:"node"`
	// Runtime is the name of the runtime, which is the prefix of its container IDs.
	Runtime string `json:"runtime"`
}

// ID is named after the node.
func (p CriticalPodsRun) ID() resource.ID { return resource.ID{Kind: "critical-pods", Name: p.Node} }

// Check reports the first container of a critical Pod on the node that is not ready under p.Runtime. Critical Pods are
// the node-critical DaemonSet Pods that use the host network and do not mount a runtime's paths.
func (p CriticalPodsRun) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()

	c, err := AsKubelet(limited, env, p.API, p.Node)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	pods, err := c.PodsOn(limited, p.Node)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}

	for _, pod := range pods {
		if !critical(pod) {
			continue
		}

		for _, status := range pod.Status.ContainerStatuses {
			if status.Ready && strings.HasPrefix(status.ContainerID, p.Runtime+"://") {
				continue
			}
			why := fmt.Sprintf("Pod %s/%s is not ready under %s", pod.Namespace, pod.Name, p.Runtime)
			waiting := kube.Waiting(status)
			if waiting.Failed() {
				why += ": " + waiting.Message
			}
			// A kubelet may not read events, so only the node's conditions can be quoted.
			why = c.Explain(limited, why, env.Kernel.Now(), kube.NodeRef(p.Node))
			return condition.New(cmp.Or(waiting.Reason, condition.NotReady), "Pod "+kube.NameOf(pod), why), nil
		}
	}
	return condition.Condition{}, nil
}

func critical(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	return owner != nil && owner.Kind == "DaemonSet" && pod.DeletionTimestamp == nil && pod.Spec.HostNetwork &&
		pod.Spec.PriorityClassName == "system-node-critical" &&
		!slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
			return v.HostPath != nil && runtimeAt(v.HostPath.Path) != ""
		})
}
