package kubenode

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Rejoined checks, on a host that has rebooted, that its node and its network Pods are ready. The API keeps showing the
// state from before the reboot for a while, so the probe compares that state with the host.
type Rejoined struct {
	API  kubeapi.API `json:"api"`
	Node string      `json:"node"`
	// DaemonSets lists the DaemonSets that must have a ready Pod on the node: "kube-system/kube-proxy". The node's
	// other network Pods, such as those of the user's own plugin, must be ready too.
	DaemonSets []string `json:"daemonSets,omitempty"`
}

// ID is named after the node.
func (p Rejoined) ID() resource.ID { return resource.ID{Kind: "node-rejoined", Name: p.Node} }

// Escalation returns advice.
func (p Rejoined) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: fmt.Sprintf(`Run "kubectl describe node %s" and "kubewright doctor"`, p.Node)}
}

// Check uses the kubelet's credentials.
func (p Rejoined) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	why, err := p.check(limited, env)
	if err != nil {
		return kubeapi.RetryProbe(ctx, err)
	}
	return why, nil
}

// check returns the reason why the node or its network Pods are not ready since the reboot, or the zero Condition if
// they are. It compares boot IDs first, because the Node's status may date from before the reboot.
func (p Rejoined) check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	boot, err := resource.KernelBootID(env)
	if err != nil {
		return condition.Condition{}, err
	}
	c, err := AsKubelet(ctx, env, p.API, p.Node)
	if err != nil {
		return condition.Condition{}, err
	}

	node, err := c.Node(ctx, p.Node, kube.Current)
	if err != nil {
		return condition.Condition{}, err
	}
	if node.Status.NodeInfo.BootID != boot {
		return condition.New(condition.NotReady, p.Node, "the kubelet has not reported since the reboot"), nil
	}
	if ready, why := nodeReady(node); !ready {
		return condition.Newf(condition.NotReady, p.Node, "node %s is not ready: %s", p.Node, why), nil
	}

	pods, err := c.PodsOn(ctx, p.Node)
	if err != nil {
		return condition.Condition{}, err
	}
	if why := p.checkPods(ctx, env, pods); why != "" {
		return condition.New(condition.NotReady, p.Node, why), nil
	}
	return condition.Condition{}, nil
}

// checkPods returns the reason why a network Pod on the node is missing or not ready, or "". Network Pods are the Pods
// of p.DaemonSets, which must exist, and any other node-critical DaemonSet Pods on the host network. It ignores the
// Pods that the shutdown before the reboot terminated, because their controller replaces them.
func (p Rejoined) checkPods(ctx context.Context, env *resource.Env, pods []*corev1.Pod) string {
	missing := slices.Clone(p.DaemonSets)
	for _, pod := range pods {
		owner := metav1.GetControllerOfNoCopy(pod)
		if owner == nil || owner.Kind != "DaemonSet" || pod.DeletionTimestamp != nil || kube.IsTerminated(pod) {
			continue
		}
		daemonSet := pod.Namespace + "/" + owner.Name
		if !slices.Contains(p.DaemonSets, daemonSet) && !critical(pod) {
			continue
		}
		if why := notRunning(ctx, env, pod); why != "" {
			return fmt.Sprintf("Pod %s %s", kube.NameOf(pod), why)
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == daemonSet })
	}

	if len(missing) > 0 {
		return fmt.Sprintf("DaemonSet %s has no Pod on the node", missing[0])
	}
	return ""
}

// notRunning returns the reason why a Pod is not ready, or why its containers do not run on this host.
func notRunning(ctx context.Context, env *resource.Env, pod *corev1.Pod) string {
	if w := kube.FirstWaiting(pod); w.Failed() {
		return "is not ready: " + w.Message
	}
	if !kube.IsPodReady(pod) {
		return "is not ready"
	}

	// The Pod's status may date from before the reboot, so confirm it with the container runtime.
	for _, s := range pod.Status.ContainerStatuses {
		_, id, _ := strings.Cut(s.ContainerID, "://")
		if c, err := env.CRI.Container(ctx, id); err != nil || c.GetState() != cri.ContainerState_CONTAINER_RUNNING {
			return "has not started since the reboot"
		}
	}
	return ""
}
