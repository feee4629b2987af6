// Package node says what the node of each host is like in the API: its labels and taints, and that it is ready. Its
// kubelet registers it.
package node

import (
	"maps"
	"slices"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// StepOf is the name of the step about a host's node. It is a step of the host that speaks with the API.
func StepOf(host string) string { return "node " + host }

// noBalancerLabel is what kubeadm gives control planes, too (LabelExcludeFromExternalLB in its constants).
const noBalancerLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

// Steps are a step for each host that answered.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	for _, h := range in.Cluster.Nodes() {
		if _, answered := in.Hosts[h.Name]; !answered {
			continue
		}
		node := kubeapi.Node{API: in.API, Name: h.Name, Labels: Labels(h), Taints: taints(h)}
		if in.ChangesRuntime(h) {
			node.Runtime = in.Runtime(h).Name
		}
		if in.Drains(h) {
			node.Kubelet = semver.MajorMinor(in.Bundle.Kubernetes)
			if in.DropsCheckpointsLast(h) {
				node.Replaces = in.Hosts[h.Name].Kubernetes.Checkpoints.Started.UTC().Format(time.RFC3339Nano)
			}
			steps = append(steps, drain(in, h))
		}
		s := plan.Step{
			StepID:    plan.StepID{Host: in.Executor, Name: StepOf(h.Name)},
			Resources: []resource.Resource{node},
			Needs:     []plan.Goal{component.Kubelet(h.Name), component.Access},
		}
		if in.RuntimeUnproven(h) {
			s.Needs = append(s.Needs, component.RuntimesProven)
		}
		if becomesNode(in, h) {
			s.Provides = []plan.Goal{component.PlanesAreNodes}
		}
		if h.Name != in.Executor {
			s.About = h.Name
		}
		// without a plugin nodes are ready when the user's own is there
		if in.Cluster.Network.Plugin != v1alpha1.NoPlugin {
			s.Ensures = []resource.Probe{kubeapi.NodeReady{API: in.API, Name: h.Name}}
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// becomesNode says whether a control plane of a running cluster had no node so far. They become nodes one after the
// other, which takes longer than what is to run there may take to start.
func becomesNode(in component.Context, h v1alpha1.Host) bool {
	f := in.Hosts[h.Name]
	return in.Running && slices.Contains(h.Roles, v1alpha1.ControlPlane) && component.Serves(f) && !f.Kubernetes.Joined
}

// Labels are those that the node of a host shall have.
func Labels(h v1alpha1.Host) map[string]string {
	labels := map[string]string{}
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		labels[cluster.ControlPlaneRole], labels[noBalancerLabel] = "", ""
	}
	maps.Copy(labels, h.Labels)
	return labels
}

// taints are those that the node of a host shall have.
func taints(h v1alpha1.Host) []kubeapi.NodeTaint {
	var list []kubeapi.NodeTaint
	for _, t := range cluster.TaintsOf(h) {
		list = append(list, kubeapi.NodeTaint{Key: t.Key, Value: t.Value, Effect: string(t.Effect)})
	}
	return list
}
