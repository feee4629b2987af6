package node

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// drainStep returns the step that drains a node before a change of minor version, container runtime or kubelet
// checkpoint. Nothing else restarts during the drain, because without the controller manager or kube-proxy, Services
// would keep sending requests to evicted Pods. The node counts as disrupted until it is back with its new kubelet.
func drainStep(in component.Context, h v1alpha1.Host, d drain.Drain) plan.Step {
	s := evictionStep(in, h, d)
	s.Provides = []plan.Goal{component.Drained(h.Name)}
	if transition.Outdated(in, h) {
		s.Needs = append(s.Needs, component.APIVersionsKnown)
	}
	if transition.DropsCheckpointsLast(in, h) {
		s.Needs = append(s.Needs, component.CheckpointsProven)
	}
	return s
}

// taintStep returns the step that evicts the Pods which do not tolerate a node's new taints. It waits for the joining
// nodes, because the evicted Pods may be meant to move there.
func taintStep(in component.Context, h v1alpha1.Host, d drain.Drain) plan.Step {
	d.TaintOnly = true
	s := evictionStep(in, h, d)
	newNodes := plan.Prerequisite{Name: "the new nodes", Ended: true} // a failed join also ends the wait
	for _, other := range in.Cluster.Hosts {
		if f, answered := in.Hosts[other.Name]; answered && !f.Kubernetes.Joined && in.Cluster.IsNode(other) {
			newNodes.Of = append(newNodes.Of, plan.StepID{Host: in.Executor, Name: StepOf(other.Name)})
		}
	}

	s.Needs = append(s.Needs, component.Kubelet(h.Name))
	if len(newNodes.Of) > 0 {
		s.Requires = []plan.Prerequisite{newNodes}
	}
	return s
}

func evictionStep(in component.Context, h v1alpha1.Host, d drain.Drain) plan.Step {
	d.Timeout = in.Cluster.DrainTimeout(h)
	s := plan.NodeStep(in.Executor, plan.DrainKey, h.Name)
	s.Group = cluster.GroupOf(h)
	s.Until = plan.StepID{Host: in.Executor, Name: StepOf(h.Name)}
	s.Resources = []resource.Resource{d}
	s.Needs = append(transition.Settled(in, h), component.Access, component.Networked, component.Images(h.Name))
	return s
}

// EvictingTaints returns the NoExecute taints of a host.
func EvictingTaints(h v1alpha1.Host) []kubenode.Taint {
	return lists.Filter(taints(h), func(t kubenode.Taint) bool { return t.Effect == string(v1alpha1.NoExecute) })
}

// taintingDrains returns a drain for each node that is about to get NoExecute taints, by node name. Each drain lists
// the taints, and all nodes that get the same taints.
func taintingDrains(in component.Context) map[string]drain.Drain {
	hosts := lists.Filter(in.Cluster.Nodes(), func(h v1alpha1.Host) bool { return in.Untainted[h.Name] })
	nodesByTaints := map[string][]string{}
	drains := map[string]drain.Drain{}
	for _, h := range hosts {
		key := fmt.Sprint(EvictingTaints(h))
		nodesByTaints[key] = append(nodesByTaints[key], h.Name)
	}
	for _, h := range hosts {
		drains[h.Name] = drain.Drain{Taints: EvictingTaints(h), Together: nodesByTaints[fmt.Sprint(EvictingTaints(h))]}
	}
	return drains
}
