package replicas

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// DaemonSetOf returns the DaemonSet that controls a Pod, without its generation.
func DaemonSetOf(p *corev1.Pod) (facts.DaemonSet, bool) {
	owner := metav1.GetControllerOfNoCopy(p)
	if owner == nil || owner.APIVersion != "apps/v1" || owner.Kind != "DaemonSet" {
		return facts.DaemonSet{}, false
	}
	return facts.DaemonSet{Namespace: p.Namespace, Name: owner.Name, UID: string(owner.UID)}, true
}

func daemonSetRef(d facts.DaemonSet) kube.Ref {
	return kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: d.Namespace, Name: d.Name}
}

// SurveyDaemonSets returns the baselines of the DaemonSets that have a stable Pod among a node's Pods.
func SurveyDaemonSets(ctx context.Context, c *kube.Client, pods []*corev1.Pod,
	now time.Time) ([]facts.DaemonSet, error) {
	var all []facts.DaemonSet
	for _, p := range pods {
		d, hasDaemonSet := DaemonSetOf(p)
		if !hasDaemonSet || !isReady(p) || !isStable(p, now) {
			continue
		}

		live, err := c.Read[metav1.PartialObjectMetadata](ctx, daemonSetRef(d))
		if kube.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("reading DaemonSet %s/%s: %w", d.Namespace, d.Name, err)
		}
		d.Generation = live.Generation
		all = lists.AppendNew(all, d)
	}
	return all, nil
}

// MissingDaemonSet returns a failure for the first DaemonSet that should have a ready Pod among a node's Pods, and has
// none. The Pod's UID does not matter, because a reboot replaces all Pods.
func MissingDaemonSet(ctx context.Context, c *kube.Client, baselines []facts.DaemonSet, node *corev1.Node,
	pods []*corev1.Pod, now time.Time) (condition.Condition, error) {
	for _, baseline := range baselines {
		daemonPods := lists.Filter(pods, func(p *corev1.Pod) bool {
			owner, _ := DaemonSetOf(p)
			return owner.UID == baseline.UID && !kube.IsTerminated(p) && p.DeletionTimestamp == nil
		})
		if slices.ContainsFunc(daemonPods, func(p *corev1.Pod) bool { return serves(p, now) }) {
			continue
		}

		live, err := c.Read[appsv1.DaemonSet](ctx, daemonSetRef(baseline))
		if kube.IsNotFound(err) {
			continue
		}
		if err != nil {
			return condition.Condition{}, fmt.Errorf("reading DaemonSet %s/%s: %w", baseline.Namespace, baseline.Name,
				err)
		}
		// The node is not at fault if the user has changed the DaemonSet, or if it no longer selects the node.
		if !isUnchanged(live, baseline) || (len(daemonPods) == 0 && !wantsNode(live, node)) {
			continue
		}

		why := c.Explain(ctx, "it has no Pod there", now, daemonSetRef(baseline))
		if len(daemonPods) > 0 {
			why = Explain(ctx, c, progressOf(daemonPods[0]), now)
		}
		name := baseline.Namespace + "/" + baseline.Name
		return condition.Newf(condition.NotReady, name, "DaemonSet %s is no longer ready on the node: %s", name, why), nil
	}
	return condition.Condition{}, nil
}

// isUnchanged reports whether the user has neither deleted a DaemonSet nor edited it since its baseline.
func isUnchanged(live *appsv1.DaemonSet, before facts.DaemonSet) bool {
	return string(live.UID) == before.UID && live.DeletionTimestamp == nil && live.Generation == before.Generation
}

// wantsNode reports whether a DaemonSet selects a node. The taints of the node's own conditions do not count: they are
// either tolerated by all DaemonSets, or a part of the damage.
func wantsNode(d *appsv1.DaemonSet, node *corev1.Node) bool {
	healthy := *node
	healthy.Spec.Taints = lists.Filter(node.Spec.Taints,
		func(t corev1.Taint) bool { return !strings.HasPrefix(t.Key, "node.kubernetes.io/") })
	return capacity.NewPod(&corev1.Pod{Spec: d.Spec.Template.Spec}).MayRunOn(&healthy)
}
