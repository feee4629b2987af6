package kubenode

import (
	"context"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Core returns the taint as the API has it.
func (t Taint) Core() corev1.Taint {
	return corev1.Taint{Key: t.Key, Value: t.Value, Effect: corev1.TaintEffect(t.Effect)}
}

// LacksTaints reports whether one of the taints is missing on a node, or has another value there.
func LacksTaints(node *corev1.Node, taints []Taint) bool {
	return slices.ContainsFunc(taints, func(t Taint) bool {
		return !slices.ContainsFunc(node.Spec.Taints,
			func(is corev1.Taint) bool { return taintName(is) == t.name() && is.Value == t.Value })
	})
}

// AddTaints returns a merge patch that sets taints before the Node resource does, and records them as Kubewright's.
func AddTaints(live *corev1.Node, taints []Taint) map[string]any {
	names := lists.Map(taints, Taint.name)
	others := lists.Filter(live.Spec.Taints, func(t corev1.Taint) bool { return !slices.Contains(names, taintName(t)) })
	owned := strings.Join(union(splitList(live.Annotations[taintsAnnotation]), names), ",")
	return map[string]any{"spec": map[string]any{"taints": append(others, lists.Map(taints, Taint.Core)...)},
		"metadata": map[string]any{"resourceVersion": live.ResourceVersion,
			"annotations": map[string]any{taintsAnnotation: owned}}}
}

// UntaintedReport finds the Ready nodes that lack one of the given taints. Its result is a list of their names.
type UntaintedReport struct {
	API    kubeapi.API        `json:"api"`
	Taints map[string][]Taint `json:"taints"`
}

// ID is the same on every host.
func (UntaintedReport) ID() resource.ID { return resource.ID{Kind: "untainted-nodes", Name: "cluster"} }

// Look returns the names of the Ready nodes that lack one of their taints.
func (r UntaintedReport) Look(ctx context.Context, env *resource.Env) ([]string, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	names := []string{}
	err = c.EachNode(ctx, "", func(n *corev1.Node) {
		if kube.IsNodeReady(n) && LacksTaints(n, r.Taints[n.Name]) {
			names = append(names, n.Name)
		}
	})
	return names, err
}

// QueuedTaint steers evicted Pods away from the nodes that a rollout will drain later, so that most Pods move once. Its
// effect is PreferNoSchedule. It stays until the uncordon, or a Pod that tolerates the cordon would prefer the node
// that it has just left. The Node resource also removes it after a run that was killed.
const QueuedTaint = "kubewright.dev/drain-pending"

// WithoutQueuedTaint returns a node's other taints.
func WithoutQueuedTaint(node *corev1.Node) []corev1.Taint {
	return lists.Filter(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key != QueuedTaint })
}

// setQueued adds or removes QueuedTaint.
func setQueued(ctx context.Context, c *kube.Client, node *corev1.Node, queued bool) error {
	return Patch(ctx, c, node, func(live *corev1.Node) map[string]any {
		if HasTaint(live, QueuedTaint) == queued {
			return nil
		}
		taints := WithoutQueuedTaint(live)
		if queued {
			taints = append(taints, corev1.Taint{Key: QueuedTaint, Effect: corev1.TaintEffectPreferNoSchedule})
		}
		return map[string]any{"metadata": map[string]any{"resourceVersion": live.ResourceVersion},
			"spec": map[string]any{"taints": taints}}
	})
}

// Queue gives QueuedTaint to exactly the given nodes. It is a report, not a resource, because the taint is no desired
// state: only the scheduler of a run knows which drains are left. Its result is true.
type Queue struct {
	API   kubeapi.API `json:"api"`
	Nodes []string    `json:"nodes,omitempty"`
}

// patchAtOnce is the number of nodes that Queue changes concurrently.
const patchAtOnce = 8

// ID is the same on every host.
func (Queue) ID() resource.ID { return resource.ID{Kind: "drain-queue", Name: "cluster"} }

// Look adds QueuedTaint to the nodes in q.Nodes, and removes it from all others. Unlike other reports, it changes the
// cluster and has nothing to report, so its result is always true.
func (q Queue) Look(ctx context.Context, env *resource.Env) (bool, error) {
	c, err := q.API.Open(ctx, env)
	if err != nil {
		return false, err
	}
	nodes, err := c.Nodes(ctx, kube.Current)
	if err != nil {
		return false, err
	}

	var patches errgroup.Group
	patches.SetLimit(patchAtOnce)
	sorted := slices.Sorted(slices.Values(q.Nodes))
	for _, n := range nodes {
		_, queued := slices.BinarySearch(sorted, n.Name)
		patches.Go(func() error { return setQueued(ctx, c, n, queued) })
	}
	return true, patches.Wait()
}
