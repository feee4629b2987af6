package workload

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// RolloutNotStalled is the remediation for a Rollout. The DaemonSet controller counts Pods on dead nodes as
// unavailable, so it stops replacing Pods once a tenth of the nodes are dead, which is one node in a small cluster.
// This resource replaces the outdated Pods at the controller's pace.
type RolloutNotStalled struct {
	Of Rollout `json:"of"`
}

// ID is named after the workload.
func (r RolloutNotStalled) ID() resource.ID {
	return resource.ID{Kind: "rollout-not-stalled", Name: r.Of.ref().String()}
}

// Observe returns Absent if Pods are due for replacement. It leaves read errors for the probe to report.
func (r RolloutNotStalled) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, due, _ := r.nextBatch(ctx, env)
	return resource.PresentIf(len(due) == 0), nil
}

// Diff reports the replacement of outdated Pods.
func (r RolloutNotStalled) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State != resource.Present,
		resource.Change{What: "Pods", Old: "outdated", New: "replaced", Why: "dead nodes stall the rollout"})
}

// Apply replaces the Pods in batches, and stops if the replacements do not stay ready.
func (r RolloutNotStalled) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	for {
		replaced, err := r.replaceBatch(ctx, env)
		if err != nil || !replaced {
			return err
		}
	}
}

// replaceBatch waits until the DaemonSet's Pods on Ready nodes are available, and then deletes the next batch of
// outdated Pods, so that the controller replaces them. It reports whether it deleted any.
func (r RolloutNotStalled) replaceBatch(ctx context.Context, env *resource.Env) (bool, error) {
	replaced := false
	_, err := resource.Poll(ctx, env, time.Second, 2*roundTime, func(ctx context.Context) (string, error) {
		c, due, steady := r.nextBatch(ctx, env)
		if len(due) == 0 {
			return "", nil
		}
		if !steady {
			return "dead nodes stall the rollout: replacing the Pods on the other nodes in batches", nil
		}
		if err := r.checkReplaceable(ctx, c); err != nil {
			return "", err
		}

		for _, pod := range due {
			if err := c.DeleteGracefully(ctx, pod); err != nil {
				return "", kubeapi.MarkTransient(err)
			}
			replaced = true
		}
		return "", nil
	})
	return replaced, err
}

// checkReplaceable fails unless the DaemonSet's new Pods would be admitted.
func (r RolloutNotStalled) checkReplaceable(ctx context.Context, c *kube.Client) error {
	set, err := c.Get(ctx, r.Of.ref())
	if err != nil {
		return kubeapi.MarkTransient(err)
	}
	refusal, err := c.ReplacementRefusal(ctx, set)
	if refusal != nil {
		return fmt.Errorf("the outdated Pods were not removed: new Pods are rejected by %s. %s", refusal,
			c.Remedy(ctx, refusal, r.Of.Namespace))
	}
	return kubeapi.MarkTransient(err)
}

// WhyNot explains why a new Pod is not ready.
func (r RolloutNotStalled) WhyNot(ctx context.Context, env *resource.Env) string {
	why, _ := r.Of.Check(ctx, env)
	return why.Message
}

// nextBatch returns an API client and, as due, the next batch of outdated Pods of a DaemonSet whose rollout dead nodes
// have stalled. The result steady reports whether its Pods on Ready nodes are available. It returns no Pods if the
// workload is of another kind, or if a read fails; the Rollout probe reports such errors.
func (r RolloutNotStalled) nextBatch(ctx context.Context, env *resource.Env) (
	c *kube.Client, due []*corev1.Pod, steady bool,
) {
	c, err := r.Of.API.Open(ctx, env)
	if err != nil || r.Of.Kind != "DaemonSet" {
		return nil, nil, false
	}
	set, err := c.Get(ctx, r.Of.ref())
	if err != nil {
		return nil, nil, false
	}

	nodes, errNodes := c.Nodes(ctx, kube.Cached)
	pods, err := workloadPods(ctx, c, kube.Current, set)
	if err != nil || errNodes != nil {
		return nil, nil, false
	}
	due, steady = stalledPods(set, asUnreachable(nodes, env.Skipped), pods, env.Kernel.Now())
	return c, due, steady
}

// stalledPods returns the next batch of a DaemonSet's outdated Pods to replace, or none if dead nodes do not stall its
// rollout. The result steady reports whether every Ready node that the DaemonSet selects has a Pod that has been ready
// for minReadySeconds.
func stalledPods(set *unstructured.Unstructured, nodes []*corev1.Node, pods []*corev1.Pod, now time.Time) (
	due []*corev1.Pod, steady bool,
) {
	// The selector also matches the Pods of a user's copy of the DaemonSet.
	pods = lists.Filter(pods, func(pod *corev1.Pod) bool { return metav1.IsControlledBy(pod, set) })
	selected := nodesOf(set, nodes)
	batchSize := (len(selected) + 9) / 10 // a maxUnavailable of 10%, rounded up

	// While the dead nodes do not use up maxUnavailable, the controller continues the rollout itself.
	if countedDeadNodes(nodes, selected, pods) < batchSize {
		return nil, false
	}

	readyNodes := map[string]bool{}
	for _, node := range lists.Filter(selected, kube.IsNodeReady) {
		readyNodes[node.Name] = true
	}
	minReadySeconds, _, _ := unstructured.NestedInt64(set.Object, "spec", "minReadySeconds")
	availableCount := 0
	for _, pod := range pods {
		if !readyNodes[pod.Spec.NodeName] || pod.DeletionTimestamp != nil {
			continue
		}
		if !isCurrent(pod, set) && len(due) < batchSize {
			due = append(due, pod)
		}
		readySince := kube.PodCondition(pod, corev1.PodReady).LastTransitionTime.Time
		if kube.IsPodReady(pod) && now.Sub(readySince) >= time.Duration(minReadySeconds)*time.Second {
			availableCount++
		}
	}
	return due, availableCount >= len(readyNodes)
}

// countedDeadNodes returns the number of dead nodes that a DaemonSet's controller counts against maxUnavailable: those
// that it selects, and those that cannot finish deleting its Pod.
func countedDeadNodes(nodes, selected []*corev1.Node, pods []*corev1.Pod) int {
	counted := map[string]bool{}
	for _, node := range selected {
		counted[node.Name] = true
	}
	for _, pod := range pods {
		counted[pod.Spec.NodeName] = true
	}
	return lists.Count(nodes, func(node *corev1.Node) bool { return counted[node.Name] && !kube.IsNodeReady(node) })
}
