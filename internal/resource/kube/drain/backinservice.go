package drain

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

const (
	// RebootingAnnotation marks a node that Drain cordoned for a reboot. An apply keeps this cordon, because the host
	// may be in the middle of an OS update.
	RebootingAnnotation = "kubewright.dev/rebooting"
	// rebootedAnnotation stores BackInService.Request.
	rebootedAnnotation = "kubewright.dev/rebooted"
)

// BackInService uncordons a node that Drain cordoned for a reboot. It never removes any other cordon.
type BackInService struct {
	kubeapi.API `json:"api"`
	Node        string `json:"node"`
	// Request, if not empty, identifies a reboot that is still to come. It is stored in an annotation, so that the plan
	// can include the uncordon before the node is cordoned.
	Request string `json:"request,omitempty"`
}

// ID is named after the node.
func (b BackInService) ID() resource.ID { return resource.ID{Kind: "uncordon", Name: b.Node} }

// Observe records whether the node is "rebooting", and the last "request". A missing node is Absent.
func (b BackInService) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, node, err := kubenode.Read(ctx, env, b.API, b.Node)
	if err != nil || node == nil {
		return resource.Observed{State: resource.Absent}, err
	}
	return resource.Observed{State: resource.Present, Values: map[string]string{
		"rebooting": resource.YesNo(isRebooting(node)), "request": node.Annotations[rebootedAnnotation]}}, nil
}

// Diff reports the uncordon.
func (b BackInService) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.Value("rebooting") == "yes":
		return []resource.Change{{What: "cordoned", Old: "yes", New: "no"}}
	case o.State == resource.Present && b.Request != "" && o.Value("request") != b.Request:
		return []resource.Change{{What: "uncordoned after the reboot, unless it was cordoned before"}}
	}
	return nil
}

// Apply uncordons the node if it was cordoned for a reboot. In any case, it removes the taint of nodes that are queued
// for a drain, and records Request. A nil value in the merge patch removes the field.
func (b BackInService) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, node, err := kubenode.Read(ctx, env, b.API, b.Node)
	if err != nil || node == nil {
		return err
	}

	return kubenode.Patch(ctx, c, node, func(live *corev1.Node) map[string]any {
		annotations := map[string]any{RebootingAnnotation: nil}
		if b.Request != "" {
			annotations[rebootedAnnotation] = b.Request
		}
		patch := annotationPatch(live, annotations)

		spec := map[string]any{"taints": kubenode.WithoutQueuedTaint(live)}
		if isRebooting(live) {
			spec["unschedulable"] = nil
		}
		if isRebooting(live) || !live.Spec.Unschedulable {
			kubenode.AnnounceAgain(patch, live)
		}
		patch["spec"] = spec
		return patch
	})
}

// Recordon cordons a node again that has failed its check after the uncordon. It marks the cordon as Drain does, so
// that the next run removes it. It is a report because it is no desired state. Its result is true.
type Recordon struct {
	API    kubeapi.API `json:"api"`
	Node   string      `json:"node"`
	Reboot bool        `json:"reboot,omitempty"`
}

// ID is named after the node.
func (r Recordon) ID() resource.ID { return resource.ID{Kind: "recordon", Name: r.Node} }

// Look cordons the node.
func (r Recordon) Look(ctx context.Context, env *resource.Env) (bool, error) {
	c, node, err := kubenode.Read(ctx, env, r.API, r.Node)
	if err != nil || node == nil {
		return false, err
	}
	return true, kubenode.Patch(ctx, c, node, Drain{Reboot: r.Reboot}.cordon)
}

// isDrained reports whether a node has a cordon that Kubewright is still to remove.
func isDrained(node *corev1.Node) bool {
	return node.Spec.Unschedulable && (kubenode.IsLeaving(node) || isRebooting(node))
}

func isRebooting(node *corev1.Node) bool {
	_, rebooting := node.Annotations[RebootingAnnotation]
	return rebooting
}

// cordon returns the patch with which a drain cordons its node, or nil if the node is already cordoned.
func (d Drain) cordon(live *corev1.Node) map[string]any {
	if !d.Reboot || live.Spec.Unschedulable {
		return cordonToLeave(live)
	}
	patch := annotationPatch(live, map[string]any{RebootingAnnotation: "cordoned", kubenode.LeavingAnnotation: nil})
	patch["spec"] = map[string]any{"unschedulable": true}
	return patch
}

// annotationPatch returns a JSON merge patch that is valid only for the live version of a node.
func annotationPatch(live *corev1.Node, annotations map[string]any) map[string]any {
	return map[string]any{"metadata": map[string]any{"resourceVersion": live.ResourceVersion,
		"annotations": annotations}}
}
