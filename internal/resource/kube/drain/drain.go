// Package drain cordons, drains and deletes Nodes, and reports what would block a drain. It uses only the Kubernetes
// API, so it also works for a host that is unreachable.
package drain

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// Drain cordons a node and evicts its Pods as their PodDisruptionBudgets allow, so that their controllers re-create
// them on other nodes. A replicas.Keeper decides their order, and which must wait. DaemonSet Pods,
// static Pods and terminated Pods stay. Drain marks its cordon with LeavingAnnotation, so that the Node resource can
// uncordon the node if it stays in the cluster. An existing cordon is left unchanged.
type Drain struct {
	kubeapi.API `json:"api"`
	Node        string `json:"node"`
	// Timeout is the time allowed for evicting all Pods, and separately for replacing last replicas. The default is 10
	// minutes.
	Timeout time.Duration `json:"timeout,omitempty"`
	// Dead is set if the host is unreachable. If its kubelet is unresponsive too, Drain does not wait for the Pods,
	// because their termination would never be confirmed.
	Dead bool `json:"dead,omitempty"`
	// Returns is set if the node is to run Pods again in the same run. The cordon alone then counts as a disruption.
	Returns bool `json:"returns,omitempty"`
	// Reboot marks the cordon with RebootingAnnotation instead, so that only BackInService removes it.
	Reboot bool `json:"reboot,omitempty"`
	// CordonOnly skips the evictions.
	CordonOnly bool `json:"cordonOnly,omitempty"`
	// BGP decides whether the drain also withdraws the node's routes.
	BGP bgpsession.Overview `json:"bgp,omitzero"`
	// Together lists all nodes that leave the cluster or get the same Taints in this run, if Node is one of them.
	// Unreachable lists the hosts that Kubewright cannot reach. The plan expects neither to take Pods.
	Together    []string `json:"together,omitempty"`
	Unreachable []string `json:"unreachable,omitempty"`
	// Taints lists NoExecute taints, which are set once the Pods have left. Kubernetes would delete them all at once,
	// whatever their budgets. If TaintOnly is set, the Pods that tolerate the taints stay.
	Taints    []kubenode.Taint `json:"taints,omitempty"`
	TaintOnly bool             `json:"taintOnly,omitempty"`
	// A rollout sets the remaining fields when the drain starts. Evicted describes the node's workloads before the
	// first attempt. The user accepts the interruption of all workloads (Accepted), or of some ("shop/web").
	Evicted       []facts.Evicted `json:"evicted,omitempty"`
	Accepted      bool            `json:"accepted,omitempty"`
	Interruptible []string        `json:"interruptible,omitempty"`
	// Earlier lists the nodes whose drains were running when this one started.
	Earlier []string `json:"earlier,omitempty"`
}

// DefaultTimeout is the default timeout of a drain.
const DefaultTimeout = 10 * time.Minute

// ID is named after the node.
func (d Drain) ID() resource.ID { return resource.ID{Kind: "drain", Name: d.Node} }

// Limit returns Timeout or its default.
func (d Drain) Limit() time.Duration { return cmp.Or(d.Timeout, DefaultTimeout) }

// VerifiesItself is true if the node returns to service. Pods may then come back during the drain, and only Apply knows
// which have.
func (d Drain) VerifiesItself() bool { return d.Returns }

// evicts reports whether a Pod must leave the node. A node that returns to service keeps critical Pods that
// tolerate the cordon, just as it keeps DaemonSet Pods. The scheduler could put them back immediately, as it does with
// the approver on a single control plane node.
func (d Drain) evicts(pod *corev1.Pod) bool {
	critical := strings.HasPrefix(pod.Spec.PriorityClassName, "system-")
	comesBack := d.Returns && critical && capacity.ToleratesCordon(pod)
	return !comesBack && !staysOnNode(pod) && (!d.TaintOnly || d.repels(pod))
}

// repels reports whether the new taints would evict a Pod, at once or later. Like Kubernetes, it goes by the first
// toleration that matches each taint.
func (d Drain) repels(pod *corev1.Pod) bool {
	return !kube.IsTerminated(pod) && slices.ContainsFunc(d.Taints, func(taint kubenode.Taint) bool {
		first, tolerated := lists.Find(pod.Spec.Tolerations, func(t corev1.Toleration) bool {
			return capacity.Tolerates([]corev1.Toleration{t}, []corev1.Taint{taint.Core()})
		})
		return !tolerated || first.TolerationSeconds != nil
	})
}

// podsToEvict returns the Pods that must leave the node, sorted by name.
func (d Drain) podsToEvict(pods []*corev1.Pod) []*corev1.Pod {
	list := slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return !d.evicts(pod) })
	slices.SortFunc(list, kube.CompareNames)
	return list
}

// Apply cordons the node, evicts the Pods, and waits until they are gone. It starts only once the system Pods could be
// replaced. If the Pods cannot return to the node, it also waits for their replacements, and then sets any new
// NoExecute taints.
func (d Drain) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	c, node, err := kubenode.Read(ctx, env, d.API, d.Node)
	if err != nil || node == nil {
		return err
	}

	rejected := func(pod PodToEvict) bool { return pod.RejectedBy != "" }
	if slices.ContainsFunc(resource.DetailsOf[Details](before).Pods, rejected) {
		if err := d.waitUntilReplaceable(ctx, env); err != nil {
			return err
		}
	}
	// Stop before the cordon if new taints would leave a workload without a node.
	if err := d.predictRoom(ctx, c); err != nil {
		return err
	}

	if err := kubenode.Patch(ctx, c, node, d.cordon); err != nil {
		return err
	}
	if d.CordonOnly {
		return d.awaitWithdrawal(ctx, env)
	}
	if d.Returns {
		if err := d.waitForCordonTaint(ctx, env); err != nil {
			return err
		}
	}

	// A patient drain keeps waiting if the kubelet stops reporting, so that a short outage does not fail an upgrade.
	// That requires a kubelet that was responsive when the drain started.
	forUpgrade := d.Returns && !d.Reboot // Returns is set if the node returns to service in this run
	e := &evictor{Drain: d, patient: forUpgrade && unresponsiveReason(node) == ""}
	if err := e.wait(ctx, env); err != nil {
		return e.abandon(ctx, env, err)
	}
	if err := d.awaitWithdrawal(ctx, env); err != nil {
		return e.abandon(ctx, env, err)
	}
	if d.Returns && len(d.Taints) == 0 { // the rollout checks the evicted workloads after the uncordon
		return nil
	}

	if err := e.awaitReplacements(ctx, env); err != nil {
		return err
	}
	if len(d.Taints) > 0 {
		return d.setTaints(ctx, env)
	}
	return e.wait(ctx, env) // a replacement that tolerates the cordon may have come to the same node
}

// setTaints sets the NoExecute taints, which delete the Pods that have come back despite the cordon. Such a deletion
// ignores PodDisruptionBudgets, so setTaints refuses if it would hit a Pod that has a budget, unless the user accepts
// the interruption of that workload.
func (d Drain) setTaints(ctx context.Context, env *resource.Env) error {
	c, node, err := kubenode.Read(ctx, env, d.API, d.Node)
	if err != nil || node == nil {
		return err
	}
	returned, budgets, err := (&evictor{Drain: d}).listPods(ctx, c)
	if err != nil {
		return kubeapi.MarkTransient(err)
	}

	for _, pod := range returned {
		workload := capacity.Workload(pod)
		if d.repels(pod) && len(budgetsOf(pod, budgets)) > 0 && !d.Accepts(workload) {
			return d.stuckError(replicas.ReturnsError(workload))
		}
	}
	return kubenode.Patch(ctx, c, node, func(n *corev1.Node) map[string]any { return kubenode.AddTaints(n, d.Taints) })
}

// waitForCordonTaint waits until the cordoned node has the unschedulable taint, which shows that a controller manager
// is active. For 15 s after the leading controller manager restarts, none is active, even if all are healthy. Pods that
// were evicted in that time would remain endpoints of their Services.
func (d Drain) waitForCordonTaint(ctx context.Context, env *resource.Env) error {
	limit := min(d.Limit(), kubenode.RegisterTime)
	why, err := resource.Poll(ctx, env, kubenode.RegisterPause, limit, func(ctx context.Context) (string, error) {
		_, node, err := kubenode.Read(ctx, env, d.API, d.Node)
		if err != nil || node == nil || kubenode.HasTaint(node, corev1.TaintNodeUnschedulable) {
			return "", err
		}
		return "waiting for a controller manager to notice the cordon", nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf("no Pod was evicted: no controller manager noticed within %s that %s is cordoned, so "+
			"evicted Pods would not be replaced; check the control plane with \"kubewright status\"", limit, d.Node)
	}
	return err
}
