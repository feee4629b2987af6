package kubelet

import (
	"path"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// reconnectStep is the name of the step that connects a new control plane node's kubelet to its API server.
const reconnectStep = "kubelet connection"

// reconnectSteps returns the step that restarts the kubelet on h if it waited long for its API server. Steps that
// need the kubelet wait for this step. It returns nil unless h is a control plane node of a new cluster.
func reconnectSteps(in component.Context, h v1alpha1.Host) []plan.Step {
	if !in.IsCreating() || component.HasAPIServer(in.Hosts[h.Name]) ||
		!slices.Contains(h.Roles, v1alpha1.ControlPlane) || !in.Cluster.IsNode(h) {
		return nil
	}
	return []plan.Step{{
		StepID: plan.StepID{Host: h.Name, Name: reconnectStep}, Disruption: plan.Disruption{Group: cluster.GroupOf(h)},
		Resources: []resource.Resource{
			systemd.KubeletReconnected{Manifest: path.Join(staticpod.Dir, "kube-apiserver.yaml")}},
		Order: plan.Order{Requires: []plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: Step})},
			Needs: []plan.Goal{component.APIServer(h.Name)}, Provides: []plan.Goal{component.Kubelet(h.Name)}},
		Health: plan.Health{Ensures: probes(in.Cluster, h)},
	}}
}
