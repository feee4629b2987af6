package node

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// drain empties a node for another minor version, container runtime or kubelet checkpoint. Nothing else restarts
// meanwhile: without a controller manager or kube-proxy, Services go on sending requests to Pods that are gone. The
// node counts as disrupted until its new kubelet has brought it back.
func drain(in component.Context, h v1alpha1.Host) plan.Step {
	s := plan.Step{
		StepID: plan.StepID{Host: in.Executor, Name: "drain " + h.Name}, Group: cluster.GroupOf(h),
		Resources: []resource.Resource{kubeapi.Drain{API: in.API, Node: h.Name, Returns: true}},
		Needs:     append(in.Settled(h), component.Access, component.Networked, component.Images(h.Name)),
		Provides:  []plan.Goal{component.Drained(h.Name)},
		Until:     plan.StepID{Host: in.Executor, Name: StepOf(h.Name)},
	}
	if in.Outdated(h) {
		s.Needs = append(s.Needs, component.APIVersionsKnown)
	}
	if in.DropsCheckpointsLast(h) {
		s.Needs = append(s.Needs, component.CheckpointsProven)
	}
	if h.Name != in.Executor {
		s.About = h.Name
	}
	return s
}
