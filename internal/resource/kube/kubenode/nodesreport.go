package kubenode

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// NodesReport lists the cluster's nodes. Its result is a list of NodeFound.
type NodesReport struct {
	API kubeapi.API `json:"api"`
}

// NodeFound summarizes a Node object.
type NodeFound struct {
	Name  string `json:"name"`
	Ready bool   `json:"ready"`
	// Why is the reason why the node is not Ready.
	Why string `json:"why,omitempty"`
	// Cordoned is set if the node is unschedulable.
	Cordoned bool `json:"cordoned,omitempty"`
	// Withdrawn is set if the node has WithdrawnLabel.
	Withdrawn bool `json:"withdrawn,omitempty"`
	// Taints lists the taints that keep new Pods away, without their values: "dedicated:NoSchedule".
	Taints []string `json:"taints,omitempty"`
	// Pressure lists the active pressure conditions: "MemoryPressure", "DiskPressure", "PIDPressure".
	Pressure []string `json:"pressure,omitempty"`
	// Kubelet is the version of its kubelet: "v1.37.1".
	Kubelet string `json:"kubelet,omitempty"`
	// Runtime is its container runtime: "containerd://2.4.2".
	Runtime   string   `json:"runtime,omitempty"`
	Addresses []string `json:"addresses,omitempty"`
	// PodRanges are the node's Pod CIDRs, primary IP family first. They are empty until the controller manager assigns
	// them.
	PodRanges []string `json:"podRanges,omitempty"`
	// Roles are the roles in the node's labels: "control-plane".
	Roles []string `json:"roles,omitempty"`
	// Uninitialized is set while the node waits for a cloud controller manager.
	Uninitialized bool `json:"uninitialized,omitempty"`
}

// Unresponsive reports whether the node's kubelet has stopped reporting.
func (n NodeFound) Unresponsive() bool {
	return !n.Ready && slices.Contains(n.Taints, corev1.TaintNodeUnreachable+":NoSchedule")
}

// LacksPlugin reports whether the node's container runtime has no CNI configuration.
func (n NodeFound) LacksPlugin() bool { return strings.Contains(n.Why, "NetworkPluginNotReady") }

// ID is the same on every host.
func (r NodesReport) ID() resource.ID { return resource.ID{Kind: "nodes", Name: "cluster"} }

// Look returns the nodes, sorted by name.
func (r NodesReport) Look(ctx context.Context, env *resource.Env) ([]NodeFound, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	found := []NodeFound{}
	if err := c.EachNode(ctx, "", func(n *corev1.Node) { found = append(found, nodeFound(n)) }); err != nil {
		return nil, kubeapi.MarkTransient(err)
	}
	slices.SortFunc(found, func(a, b NodeFound) int { return strings.Compare(a.Name, b.Name) })
	return found, nil
}

// maxNodeReason is the number of characters that are kept of the reason that a kubelet gives.
const maxNodeReason = 2000

// nodeFound summarizes a Node: its readiness, pressure conditions, taints that keep Pods away, internal IPs and roles.
func nodeFound(n *corev1.Node) NodeFound {
	summary := NodeFound{
		Name: n.Name, Cordoned: n.Spec.Unschedulable, Withdrawn: IsWithdrawn(n), PodRanges: PodRanges(n),
		Kubelet: n.Status.NodeInfo.KubeletVersion, Runtime: n.Status.NodeInfo.ContainerRuntimeVersion,
		Uninitialized: HasTaint(n, "node.cloudprovider.kubernetes.io/uninitialized"),
	}

	summary.Ready, summary.Why = nodeReady(n)
	summary.Why = kube.OneLineOf(summary.Why, maxNodeReason)
	for _, kind := range []corev1.NodeConditionType{
		corev1.NodeMemoryPressure, corev1.NodeDiskPressure, corev1.NodePIDPressure,
	} {
		if kube.NodeCondition(n, kind).Status == corev1.ConditionTrue {
			summary.Pressure = append(summary.Pressure, string(kind))
		}
	}

	for _, t := range n.Spec.Taints {
		if t.Effect != corev1.TaintEffectPreferNoSchedule {
			summary.Taints = append(summary.Taints, t.Key+":"+string(t.Effect))
		}
	}

	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeInternalIP && a.Address != "" {
			summary.Addresses = append(summary.Addresses, a.Address)
		}
	}

	for label := range n.Labels {
		if role, ok := strings.CutPrefix(label, "node-role.kubernetes.io/"); ok && role != "" {
			summary.Roles = append(summary.Roles, role)
		}
	}
	slices.Sort(summary.Roles)
	return summary
}
