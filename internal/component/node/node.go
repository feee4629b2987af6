// Package node plans each host's Node object: it sets labels and taints, and waits until the node is Ready. The kubelet
// registers the Node.
package node

import (
	"maps"
	"slices"
	"time"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// StepOf returns the name of the step for a host's Node object. The step runs on the executor, the host that sends API
// requests.
func StepOf(host string) string { return plan.NodeStep(host, Key, host).Name }

// Key identifies the steps for Node objects.
const Key plan.Key = "node"

// noBalancerLabel is a label that kubeadm also sets on control plane nodes (LabelExcludeFromExternalLB in its
// constants).
const noBalancerLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

// Component returns the component that manages Node objects and drains nodes.
func Component() component.Component {
	return component.Component{Name: "nodes", Steps: Steps}
}

// Steps returns the steps that update the Node object of each reachable node, and that drain it first if necessary.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	var steps []plan.Step
	unreachable := in.Unreachable()
	bgp := bgpsession.OverviewOf(in.Cluster.Cluster, in.Hosts)
	taintDrains := taintingDrains(in)
	for _, h := range in.Cluster.Nodes() {
		if _, answered := in.Hosts[h.Name]; !answered {
			continue
		}

		nodeDrain, getsTaints := taintDrains[h.Name] // a node without new taints starts from an empty drain
		nodeDrain.API = in.API
		nodeDrain.Node = h.Name
		nodeDrain.Returns = true // the node runs Pods again later in this run
		nodeDrain.Unreachable = unreachable
		nodeDrain.BGP = bgp
		steps = append(steps, hostSteps(in, h, nodeDrain, getsTaints)...)
	}
	return steps, nil
}

// hostSteps returns the step for a host's Node object. If the node must be drained or gets NoExecute taints, a step
// that evicts its Pods with nodeDrain comes first.
func hostSteps(in component.Context, h v1alpha1.Host, nodeDrain drain.Drain, getsTaints bool) []plan.Step {
	update := objectStep(in, h)
	var eviction plan.Step
	switch {
	case transition.Drains(in, h):
		eviction = drainStep(in, h, nodeDrain)
	case getsTaints:
		eviction = taintStep(in, h, nodeDrain)
	case component.Provided(in.Cluster).Plugin:
		// A manifest or chart provides the network plugin. It may select nodes by their labels, while nodes become
		// Ready only with it, so the readiness check is a separate step. The cases above need no such split, because a
		// drain waits for the providers anyway.
		return in.CheckAfterProviders(update, "readiness of", in.Hosts[h.Name].Kubernetes.Joined)
	default:
		return []plan.Step{update}
	}

	if getsTaints { // evict first, because a NoExecute taint deletes Pods regardless of PodDisruptionBudgets
		update.Requires = []plan.Prerequisite{plan.After(eviction.StepID)}
	}
	return []plan.Step{eviction, update}
}

// objectStep returns the step that updates a host's Node object, uncordons it and waits until it is Ready.
func objectStep(in component.Context, h v1alpha1.Host) plan.Step {
	s := plan.NodeStep(in.Executor, Key, h.Name)
	s.Resources = []resource.Resource{desiredNode(in, h)}
	s.Uncordons = true

	s.Needs = []plan.Goal{component.Kubelet(h.Name), component.Access}
	if transition.RuntimeUnproven(in, h) { // after an interrupted runtime change, uncordon only once Pods run again
		s.Needs = append(s.Needs, component.RuntimesProven)
	}
	if becomesNode(in, h) {
		s.Provides = []plan.Goal{component.PlanesAreNodes}
	}

	// If the user installs the network plugin separately, the node cannot become Ready until then.
	userInstallsPlugin := component.Prerequisites(in.Cluster).Plugin
	if !userInstallsPlugin {
		s.Ensures = []resource.Probe{kubenode.Ready{API: in.API, Name: h.Name}}
	}
	return s
}

// desiredNode returns the resource for a host's Node object, including what the node must report after a drain.
func desiredNode(in component.Context, h v1alpha1.Host) kubenode.Node {
	node := kubenode.Node{API: in.API, Name: h.Name, Labels: Labels(h), Taints: taints(h)}
	for _, handler := range in.Cluster.RuntimeOf(h).Handlers {
		node.Labels[cluster.HandlerLabel(handler.Name)] = "true"
	}

	if transition.ChangesRuntime(in, h) {
		node.Runtime = in.Runtime(h).Name
	}
	if transition.Drains(in, h) {
		node.Kubelet = semver.MajorMinor(in.Bundle.Kubernetes)
		if transition.DropsCheckpointsLast(in, h) {
			// The kubelet restarts with the same version, so only its start time identifies the one to replace.
			node.Replaces = in.Hosts[h.Name].Kubernetes.Checkpoints.Started.UTC().Format(time.RFC3339Nano)
		}
	}
	return node
}

// becomesNode reports whether h is a standalone control plane host of a running cluster that is about to get a Node
// object. Such hosts are converted one at a time, which takes longer than the rollout timeout of the workloads that run
// on them.
func becomesNode(in component.Context, h v1alpha1.Host) bool {
	f := in.Hosts[h.Name]
	return in.Running && slices.Contains(h.Roles, v1alpha1.ControlPlane) && component.HasAPIServer(f) &&
		!f.Kubernetes.Joined
}

// Labels returns the desired labels of a host's Node.
func Labels(h v1alpha1.Host) map[string]string {
	labels := map[string]string{}
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		labels[cluster.ControlPlaneRole] = ""
		labels[noBalancerLabel] = ""
	}
	maps.Copy(labels, h.Labels)
	if h.Pool != "" {
		labels[v1alpha1.PoolLabel] = h.Pool
	}
	return labels
}

// taints returns the desired taints of a host's Node.
func taints(h v1alpha1.Host) []kubenode.Taint {
	var list []kubenode.Taint
	for _, t := range cluster.TaintsOf(h) {
		list = append(list, kubenode.Taint{Key: t.Key, Value: t.Value, Effect: string(t.Effect)})
	}
	return list
}
