package survey

import (
	"context"
	"fmt"
	"net/netip"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// ClusterReport reads the Nodes, the range of Pod addresses, and some objects.
type ClusterReport struct {
	API     kubeapi.API `json:"api"`
	Objects []kube.Ref  `json:"objects"`
}

// Cluster is the result of a ClusterReport.
type Cluster struct {
	Nodes []Node `json:"nodes"`
	// Objects holds the requested objects that exist, by kube.Ref.String, without metadata and status.
	Objects map[string]map[string]any `json:"objects"`
	// FirstPod and LastPod are the lowest and highest primary address in the Pod network. They are zero without Pods.
	FirstPod netip.Addr `json:"firstPod,omitzero"`
	LastPod  netip.Addr `json:"lastPod,omitzero"`
}

// Node describes a Node object.
type Node struct {
	Name  string `json:"name"`
	Ready bool   `json:"ready"`
	// Addresses lists the first internal address of each IP family, starting with the primary one.
	Addresses []netip.Addr      `json:"addresses,omitempty"`
	Labels    map[string]string `json:"labels,omitempty"`
	Taints    []corev1.Taint    `json:"taints,omitempty"`
	Kubelet   string            `json:"kubelet"` // "v1.34.3"
	Runtime   string            `json:"runtime"` // "containerd://1.7.24"
}

// ID is the same in every cluster.
func (ClusterReport) ID() resource.ID { return resource.ID{Kind: "survey-cluster", Name: "cluster"} }

// Look returns a Cluster with all Nodes, the lowest and highest Pod address, and the requested objects that exist.
func (r ClusterReport) Look(ctx context.Context, env *resource.Env) (Cluster, error) {
	client, err := r.API.Open(ctx, env)
	if err != nil {
		return Cluster{}, err
	}

	c := Cluster{Objects: map[string]map[string]any{}}
	const noSelector = ""
	if err := client.EachNode(ctx, noSelector, c.addNode); err != nil {
		return Cluster{}, fmt.Errorf("listing Nodes: %w", err)
	}
	if err := client.EachPod(ctx, noSelector, c.addPod); err != nil {
		return Cluster{}, fmt.Errorf("listing Pods: %w", err)
	}

	for _, ref := range r.Objects {
		live, err := client.Get(ctx, ref)
		if kube.IsNotFound(err) {
			continue
		} else if err != nil {
			return Cluster{}, fmt.Errorf("reading %s: %w", ref, err)
		}
		delete(live.Object, "metadata")
		delete(live.Object, "status")
		c.Objects[ref.String()] = live.Object
	}
	return c, nil
}

func (c *Cluster) addNode(n *corev1.Node) {
	node := Node{Name: n.Name, Ready: kube.IsNodeReady(n), Labels: n.Labels, Taints: n.Spec.Taints,
		Kubelet: n.Status.NodeInfo.KubeletVersion, Runtime: n.Status.NodeInfo.ContainerRuntimeVersion}
	families := map[int]bool{}
	for _, entry := range n.Status.Addresses {
		a, err := netip.ParseAddr(entry.Address)
		if err == nil && entry.Type == corev1.NodeInternalIP && !families[a.BitLen()] {
			node.Addresses = append(node.Addresses, a)
			families[a.BitLen()] = true
		}
	}
	c.Nodes = append(c.Nodes, node)
}

func (c *Cluster) addPod(p *corev1.Pod) {
	a, err := netip.ParseAddr(p.Status.PodIP)
	if err != nil || p.Spec.HostNetwork || kube.IsTerminated(p) {
		return
	}
	if !c.FirstPod.IsValid() || a.Less(c.FirstPod) {
		c.FirstPod = a
	}
	if c.LastPod.Less(a) {
		c.LastPod = a
	}
}
