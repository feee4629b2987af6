package kubeapi

import (
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/resource"
)

// NodesReport lists the cluster's nodes. Its result is a list of NodeFound.
type NodesReport struct {
	API API `json:"api"`
}

// NodeFound summarizes a Node object.
type NodeFound struct {
	Name  string `json:"name"`
	Ready bool   `json:"ready"`
	// Why is the reason why the node is not Ready.
	Why string `json:"why,omitempty"`
	// Cordoned is set if the node is unschedulable.
	Cordoned bool `json:"cordoned,omitempty"`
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

// LacksPlugin reports whether the node's container runtime has no CNI configuration.
func (n NodeFound) LacksPlugin() bool { return strings.Contains(n.Why, "NetworkPluginNotReady") }

// ID is the same on every host.
func (r NodesReport) ID() resource.ID { return resource.ID{Kind: "nodes", Name: "cluster"} }

// Look returns the nodes, sorted by name.
func (r NodesReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	c, err := r.API.open(ctx, env)
	if err != nil {
		return nil, err
	}
	list, err := c.List(ctx, nodeRef(""), "")
	if err != nil {
		return nil, markTransient(err)
	}
	found := []NodeFound{}
	for _, n := range list {
		found = append(found, nodeFound(&n))
	}
	slices.SortFunc(found, func(a, b NodeFound) int { return strings.Compare(a.Name, b.Name) })
	return found, nil
}

func nodeFound(n *unstructured.Unstructured) NodeFound {
	f := NodeFound{Name: n.GetName()}
	f.Ready, f.Why = nodeReady(n)
	f.Cordoned, _, _ = unstructured.NestedBool(n.Object, "spec", "unschedulable")
	f.Uninitialized = slices.ContainsFunc(mapsAt(n.Object, "spec", "taints"), func(taint map[string]any) bool {
		return taint["key"] == "node.cloudprovider.kubernetes.io/uninitialized"
	})
	for _, kind := range []string{"MemoryPressure", "DiskPressure", "PIDPressure"} {
		if status, _, _ := condition(n, kind); status == "True" {
			f.Pressure = append(f.Pressure, kind)
		}
	}
	f.Kubelet, _, _ = unstructured.NestedString(n.Object, "status", "nodeInfo", "kubeletVersion")
	f.Runtime, _, _ = unstructured.NestedString(n.Object, "status", "nodeInfo", "containerRuntimeVersion")
	addresses, _, _ := unstructured.NestedSlice(n.Object, "status", "addresses")
	for _, item := range addresses {
		a, _ := item.(map[string]any)
		if address, _ := a["address"].(string); a["type"] == "InternalIP" && address != "" {
			f.Addresses = append(f.Addresses, address)
		}
	}
	f.PodRanges = podRanges(n)
	for label := range n.GetLabels() {
		if role, ok := strings.CutPrefix(label, "node-role.kubernetes.io/"); ok && role != "" {
			f.Roles = append(f.Roles, role)
		}
	}
	slices.Sort(f.Roles)
	return f
}
