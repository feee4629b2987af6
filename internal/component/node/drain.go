package node

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/drain"
)

// drainStep returns the step that drains a node before a change of minor version, container runtime or kubelet
// checkpoint. Nothing else restarts during the drain, because without the controller manager or kube-proxy, Services
// would keep sending requests to evicted Pods. The node counts as disrupted until it is back with its new kubelet.
func drainStep(in component.Context, h v1alpha1.Host, unreachable []string) plan.Step {
	s := plan.NodeStep(in.Executor, plan.DrainKey, h.Name)
	s.Group, s.Until = cluster.GroupOf(h), plan.StepID{Host: in.Executor, Name: StepOf(h.Name)}
	s.Resources = []resource.Resource{drain.Drain{API: in.API, Node: h.Name, Returns: true, Unreachable: unreachable,
		Timeout: in.Cluster.DrainTimeout(h)}}
	s.Needs = append(transition.Settled(in, h), component.Access, component.Networked, component.Images(h.Name))
	s.Provides = []plan.Goal{component.Drained(h.Name)}
	if transition.Outdated(in, h) {
		s.Needs = append(s.Needs, component.APIVersionsKnown)
	}
	if transition.DropsCheckpointsLast(in, h) {
		s.Needs = append(s.Needs, component.CheckpointsProven)
	}
	return s
}
