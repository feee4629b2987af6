package drain

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// podsThatNeedUncordon names the ready Pods whose replacements cannot start while the node is cordoned.
func podsThatNeedUncordon(leaving []replicas.Pod) (names []string) {
	for _, p := range leaving {
		if p.Tied && kube.IsPodReady(p.Pod) && p.DeletionTimestamp == nil && !capacity.ToleratesCordon(p.Pod) {
			names = append(names, kube.NameOf(p.Pod))
		}
	}
	return names
}

// stranded names the Pods that have left the node, and stay down until its uncordon.
func (e *evictor) stranded() []string {
	if len(e.remaining) == 0 { // the Pods were never listed
		return nil
	}
	return lists.Filter(e.needUncordon, func(name string) bool {
		return !slices.ContainsFunc(e.remaining, func(p remainingPod) bool { return p.name == name })
	})
}

// undoesCordon reports whether the node is uncordoned if the drain fails now. The cordon stays if the user has asked
// for it, or for an empty node, and if the node could not start Pods anyway.
func (e *evictor) undoesCordon() bool {
	return len(e.stranded()) > 0 && e.Returns && !e.keeper.UserCordon && !e.down
}

// abandon ends a failed drain, and returns its error. Only an eviction shows whether an operator opens a budget, so a
// drain can fail after it has evicted Pods that are tied to the node. abandon uncordons the node for these Pods.
func (e *evictor) abandon(ctx context.Context, env *resource.Env, failure error) error {
	stranded := e.stranded()
	if len(stranded) == 0 || ctx.Err() != nil {
		return failure
	}

	names := words.Join(stranded, kubeapi.MaxNames)
	outcome := fmt.Sprintf(`Evicted Pods that are tied to the node stay down until "kubewright node uncordon %s": %s`,
		e.Node, names)
	if e.undoesCordon() {
		if err := e.uncordon(ctx, env); err != nil {
			outcome += ". The uncordon failed: " + err.Error()
		} else {
			outcome = "The node was uncordoned, so that the evicted Pods that are tied to it start again: " + names
		}
	}
	return fmt.Errorf("%w\n    %s", failure, outcome)
}

// uncordon removes the cordon that a drain has set.
func (d Drain) uncordon(ctx context.Context, env *resource.Env) error {
	c, node, err := kubenode.Read(ctx, env, d.API, d.Node)
	if err != nil || node == nil {
		return err
	}
	return kubenode.Patch(ctx, c, node, func(live *corev1.Node) map[string]any {
		if !isDrained(live) {
			return nil
		}
		patch := annotationPatch(live, map[string]any{RebootingAnnotation: nil, kubenode.LeavingAnnotation: nil})
		patch["spec"] = map[string]any{"unschedulable": nil}
		kubenode.AnnounceAgain(patch, live)
		return patch
	})
}
