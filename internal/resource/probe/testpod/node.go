package testpod

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// Node reads the state of a node and of the Pods on it. Its result is a NodeState.
type Node struct {
	API  kubeapi.API `json:"api"`
	Name string      `json:"name"`
	// Watched holds the UIDs of Pods that should be ready.
	Watched []string `json:"watched,omitempty"`
	// Controllers holds the UIDs of controllers whose Pods should be ready too, unless they have terminated.
	Controllers []string `json:"controllers,omitempty"`
	// DaemonSets lists those that should have a ready Pod on the node.
	DaemonSets []facts.DaemonSet `json:"daemonSets,omitempty"`
	// Baseline selects NodeState.DaemonSets, which costs a request for each.
	Baseline bool `json:"baseline,omitempty"`
}

// NodeState describes a node as the API shows it.
type NodeState struct {
	NotReady  condition.Condition `json:"notReady,omitzero"`
	Pressure  condition.Condition `json:"pressure,omitzero"`
	Addresses []string            `json:"addresses,omitempty"`
	BootID    string              `json:"bootID,omitempty"`
	MaxPods   int64               `json:"maxPods,omitempty"`
	// Stable holds the UIDs of the Pods that are ready and can be expected to stay so. DaemonSets stands for those of
	// DaemonSets, which may be replaced.
	Stable     []string          `json:"stable,omitempty"`
	DaemonSets []facts.DaemonSet `json:"daemonSets,omitempty"`
	// MissingDaemonSet describes one of Node.DaemonSets that has no ready Pod on the node.
	MissingDaemonSet condition.Condition `json:"missingDaemonSet,omitzero"`
	// ProbeTime is the longest time that a readiness probe of the user's stable Pods needs to report a failure.
	ProbeTime time.Duration `json:"probeTime,omitempty"`
	// Unready lists the watched Pods that are not ready, without those that are being deleted.
	Unready []UnreadyPod `json:"unready,omitempty"`
}

// UnreadyPod is a Pod that is no longer ready.
type UnreadyPod struct {
	UID string `json:"uid"`
	// Controller is the UID of the Pod's controller. It is empty if that controller has an unready Pod on the node that
	// is not watched, because such a Pod could be mistaken for a successor.
	Controller string `json:"controller,omitempty"`
	// Terminated is true if the Pod will never run again, for example after the kubelet evicted it.
	Terminated bool                `json:"terminated,omitempty"`
	Why        condition.Condition `json:"why"`
}

// ID is named after the node.
func (n Node) ID() resource.ID { return resource.ID{Kind: "test-pod-node", Name: n.Name} }

// Look reads the node and its Pods from the API, and returns a NodeState: the node's conditions, the Pods that are
// stable, the watched Pods that are not ready, and a DaemonSet that lacks a ready Pod.
func (n Node) Look(ctx context.Context, env *resource.Env) (NodeState, error) {
	c, err := n.API.Open(ctx, env)
	if err != nil {
		return NodeState{}, err
	}
	node, err := c.Node(ctx, n.Name, kube.Current)
	if kube.IsNotFound(err) {
		return NodeState{NotReady: condition.New(condition.NodeUnregistered, "", "the node is not registered")}, nil
	}
	if err != nil {
		return NodeState{}, err
	}
	pods, err := c.PodsOn(ctx, n.Name)
	if err != nil {
		return NodeState{}, err
	}

	state := nodeState(node)
	now := env.Kernel.Now()
	for _, pod := range pods {
		switch uid := string(pod.UID); {
		case pod.DeletionTimestamp != nil: // a Pod that is being deleted is not expected to stay ready
		case kube.IsStable(pod, now):
			state.ProbeTime = max(state.ProbeTime, probeTime(pod))
			// The Pod of a DaemonSet may be replaced, so the DaemonSet is tracked instead of the UID.
			if _, ofDaemonSet := replicas.DaemonSetOf(pod); !ofDaemonSet {
				state.Stable = append(state.Stable, uid)
			}
		case !kube.IsPodReady(pod) && n.watches(pod):
			unready := unreadyPod(pod)
			unready.Controller = n.controllerToWatch(pod, pods)
			if len(state.Unready) == 0 { // only the first unready Pod is shown, so only its events are read
				unready.Why.Message = c.Explain(ctx, unready.Why.Message, now, kube.PodRef(pod.Namespace, pod.Name))
			}
			state.Unready = append(state.Unready, unready)
		}
	}

	if n.Baseline { // the survey is optional, because it costs a request for each DaemonSet
		if state.DaemonSets, err = replicas.SurveyDaemonSets(ctx, c, pods, now); err != nil {
			return NodeState{}, err
		}
	}
	state.MissingDaemonSet, err = replicas.MissingDaemonSet(ctx, c, n.DaemonSets, node, pods, now)
	return state, err
}

func (n Node) watches(pod *corev1.Pod) bool {
	return slices.Contains(n.Watched, string(pod.UID)) ||
		(!hasTerminated(pod) && slices.Contains(n.Controllers, controllerOf(pod)))
}

// controllerToWatch returns the value of UnreadyPod.Controller.
func (n Node) controllerToWatch(pod *corev1.Pod, onNode []*corev1.Pod) string {
	controller := controllerOf(pod)
	for _, other := range onNode {
		if controllerOf(other) == controller && !kube.IsPodReady(other) && !hasTerminated(other) && !n.watches(other) {
			return ""
		}
	}
	return controller
}

func controllerOf(pod *corev1.Pod) string {
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
		return string(owner.UID)
	}
	return ""
}

func hasTerminated(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
}

// nodeState returns the part of a NodeState that the Node object provides, without the fields about Pods.
func nodeState(node *corev1.Node) NodeState {
	state := NodeState{BootID: node.Status.NodeInfo.BootID, MaxPods: node.Status.Allocatable.Pods().Value()}
	for _, a := range node.Status.Addresses {
		state.Addresses = append(state.Addresses, a.Address)
	}

	if !kube.IsNodeReady(node) {
		state.NotReady = condition.New(condition.NotReady, "",
			"the node is not Ready: "+kube.OneLine(kube.NodeCondition(node, corev1.NodeReady).Message))
	}

	reasons := map[corev1.NodeConditionType]condition.Reason{corev1.NodeDiskPressure: condition.DiskPressure,
		corev1.NodeMemoryPressure: condition.MemoryPressure, corev1.NodePIDPressure: condition.NodeFull}
	for _, c := range node.Status.Conditions {
		if reason, isPressure := reasons[c.Type]; isPressure && c.Status == corev1.ConditionTrue {
			state.Pressure = condition.Newf(reason, "", "the node has %s: %s", c.Type, kube.OneLine(c.Message))
		}
	}
	return state
}

func probeTime(pod *corev1.Pod) (longest time.Duration) {
	for _, c := range pod.Spec.Containers {
		if p := c.ReadinessProbe; p != nil && pod.Namespace != "kube-system" {
			seconds := int64(p.PeriodSeconds)*int64(p.FailureThreshold) + int64(p.TimeoutSeconds) + 2 // to report it
			longest = max(longest, time.Duration(seconds)*time.Second)
		}
	}
	return longest
}

func unreadyPod(pod *corev1.Pod) UnreadyPod {
	terminated := hasTerminated(pod)
	reason := condition.NotReady
	message := fmt.Sprintf("Pod %s is no longer ready", kube.NameOf(pod))
	if waiting := kube.FirstWaiting(pod); terminated {
		reason = condition.Crashed
		message = message + ": " + resource.WithReason(pod.Status.Reason, pod.Status.Message)
	} else if waiting.Failed() {
		message += ": " + waiting.Message
	}
	return UnreadyPod{UID: string(pod.UID), Terminated: terminated,
		Why: condition.New(reason, kube.NameOf(pod), kube.OneLine(message))}
}
