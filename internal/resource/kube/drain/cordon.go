package drain

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Cordon marks a node unschedulable or schedulable, like kubectl cordon and uncordon. It acts on a user's request, so
// it also removes LeavingAnnotation and RebootingAnnotation: a cordon made by Drain becomes the user's.
type Cordon struct {
	kubeapi.API `json:"api"`
	Node        string `json:"node"`
	Cordoned    bool   `json:"cordoned"`
}

// ID is named after the node.
func (o Cordon) ID() resource.ID { return resource.ID{Kind: "cordon", Name: o.Node} }

// Observe records whether the node is "cordoned", "leaving", "rebooting" and "withdrawn" (yes or no). A missing node is
// Absent.
func (o Cordon) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	_, node, err := kubenode.Read(ctx, env, o.API, o.Node)
	if o.API.NotCreatedYet(err) || (err == nil && node == nil) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.Observed{State: resource.Present,
		Values: map[string]string{"cordoned": resource.YesNo(node.Spec.Unschedulable),
			"leaving": resource.YesNo(kubenode.IsLeaving(node)), "rebooting": resource.YesNo(isRebooting(node)),
			"withdrawn": resource.YesNo(kubenode.IsWithdrawn(node))}}, nil
}

// Diff lists the change to the cordon, and the removal of the annotations with which a Drain marks its own cordon.
func (o Cordon) Diff(observed resource.Observed) []resource.Change {
	if observed.State == resource.Absent {
		return nil
	}
	var changes []resource.Change
	if current, want := observed.Value("cordoned"), resource.YesNo(o.Cordoned); current != want {
		changes = append(changes, resource.Change{What: "cordoned", Old: current, New: want})
	}

	if observed.Value("leaving") == "yes" {
		changes = append(changes,
			resource.Change{What: "annotation " + kubenode.LeavingAnnotation, Old: "present", New: "absent"})
	}
	if observed.Value("rebooting") == "yes" {
		changes = append(changes,
			resource.Change{What: "annotation " + RebootingAnnotation, Old: "present", New: "absent"})
	}
	if observed.Value("withdrawn") == "yes" && !o.Cordoned {
		changes = append(changes, kubenode.AnnouncedAgain())
	}
	return changes
}

// Apply cordons or uncordons the node. It does nothing if the node does not exist.
func (o Cordon) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, node, err := kubenode.Read(ctx, env, o.API, o.Node)
	if err != nil || node == nil {
		return err
	}
	return kubenode.Patch(ctx, c, node, func(live *corev1.Node) map[string]any {
		return cordonPatch(live, o.Cordoned, false)
	})
}

// cordonToLeave returns the patch that cordons a node for removal. It leaves a node that is already cordoned unchanged,
// because a user may have cordoned it on purpose.
func cordonToLeave(live *corev1.Node) map[string]any {
	if live.Spec.Unschedulable {
		return nil
	}
	return cordonPatch(live, true, true)
}

// cordonPatch returns the JSON merge patch that sets or clears the cordon and LeavingAnnotation. A null value removes
// the field.
func cordonPatch(live *corev1.Node, cordoned, leaving bool) map[string]any {
	annotations := map[string]any{kubenode.LeavingAnnotation: nil, RebootingAnnotation: nil}
	spec := map[string]any{"unschedulable": nil}
	if leaving {
		annotations[kubenode.LeavingAnnotation] = "cordoned"
	}
	if cordoned {
		spec["unschedulable"] = true
	}

	patch := annotationPatch(live, annotations)
	patch["spec"] = spec
	if !cordoned {
		kubenode.AnnounceAgain(patch, live)
	}
	return patch
}
