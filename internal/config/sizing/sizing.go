// Package sizing recommends machine sizes and address ranges for a cluster with a given number of nodes, and computes a
// node's allocatable resources. It uses published tables, which it cites, and does no I/O.
package sizing

import (
	"errors"
	"fmt"
	"math/bits"
	"net/netip"

	"k8s.io/apimachinery/pkg/api/resource"
)

// MaxNodes is the largest cluster size that Kubernetes is tested with ("Considerations for large clusters" in the
// Kubernetes documentation).
const MaxNodes = 5000

// Machine is the minimum CPU and memory of a machine.
type Machine struct {
	CPUs   int `json:"cpus"`
	Memory int `json:"memoryGB"` // gigabytes
}

// Disk is the minimum size and performance of a disk.
type Disk struct {
	Size      int `json:"sizeGB"`        // gigabytes
	IOPS      int `json:"iops"`          // concurrent operations per second
	Bandwidth int `json:"bandwidthMBps"` // megabytes per second
}

// EtcdHost is the minimum hardware for a host that runs an etcd member.
type EtcdHost struct {
	Machine
	Disk
}

// Sources cites the origin of the machine sizes, wrapped to 80 columns.
const Sources = "https://etcd.io/docs/v3.6/op-guide/hardware/ and, for API\n" +
	"servers, \"Size of master and master components\" in Kubernetes' documentation\nuntil v1.22"

// etcdHosts lists etcd hardware by maximum node count. It follows "Example hardware configurations" in the etcd
// documentation (v3.6, op-guide/hardware), which defines small to extra-large clusters as 50, 250, 1,000 and 3,000
// nodes.
var etcdHosts = []struct {
	nodes int
	EtcdHost
}{
	{50, EtcdHost{Machine{2, 8}, Disk{50, 1500, 25}}},
	{250, EtcdHost{Machine{4, 16}, Disk{150, 4500, 75}}},
	{1000, EtcdHost{Machine{8, 32}, Disk{250, 7500, 125}}},
	{MaxNodes, EtcdHost{Machine{16, 64}, Disk{500, 15000, 250}}},
}

// controlPlanes lists control plane hardware by maximum node count. It follows the sizes that kube-up used on Google
// Compute Engine, which the Kubernetes documentation listed under "Size of master and master components" until v1.22.
// Like kubeadm, Kubewright requires at least two CPUs.
var controlPlanes = []struct {
	nodes int
	Machine
}{
	{10, Machine{2, 8}},
	{100, Machine{4, 16}},
	{250, Machine{8, 32}},
	{500, Machine{16, 64}},
	{MaxNodes, Machine{32, 128}},
}

// stackedNodes is the largest node count at which etcd members can share hosts with API servers. In larger clusters the
// two compete for memory and disk at the same times.
const stackedNodes = 500

// Size is the recommended sizing of a cluster.
type Size struct {
	Nodes int `json:"nodes"`
	// ControlPlanes and EtcdHosts are host counts. If EtcdHosts is 0, etcd runs on the control plane nodes, which then
	// need enough disk and memory for both.
	ControlPlanes int      `json:"controlPlanes"`
	ControlPlane  Machine  `json:"controlPlane"`
	EtcdHosts     int      `json:"etcdHosts"`
	Etcd          EtcdHost `json:"etcd"`
	// NodeMask is the node CIDR mask; PodRange is the Pod CIDR, large enough for twice as many nodes.
	NodeMask int          `json:"nodeMask"`
	PodRange netip.Prefix `json:"podRange"`
}

// For returns the recommended sizing for a number of nodes, including control plane nodes, with at most podsPerNode
// Pods each.
func For(nodes, podsPerNode int) (Size, error) {
	if nodes < 1 || nodes > MaxNodes {
		return Size{}, fmt.Errorf("%d nodes: expected 1 to %d, the largest size that Kubernetes is tested with", nodes, MaxNodes)
	}
	const mostPods = 1000
	if podsPerNode < 1 || podsPerNode > mostPods {
		return Size{}, fmt.Errorf("%d Pods per node: expected 1 to %d", podsPerNode, mostPods)
	}

	size := Size{Nodes: nodes, ControlPlanes: 3}
	if nodes < 3 {
		size.ControlPlanes = 1
	}
	size.ControlPlane = ControlPlane(nodes)

	// Use the first row that is large enough, or else the last.
	for _, row := range etcdHosts {
		size.Etcd = row.EtcdHost
		if nodes <= row.nodes {
			break
		}
	}

	// A large cluster gets dedicated etcd hosts. In a smaller one, etcd shares the memory of the control plane nodes.
	if nodes > stackedNodes {
		size.EtcdHosts = 5
	} else if size.ControlPlane.Memory < size.Etcd.Memory+4 { // leave 4 GB for the API server
		size.ControlPlane.Memory = size.Etcd.Memory + 4
	}

	// Allow two addresses per Pod, to cover terminating Pods, plus the network, gateway and broadcast addresses.
	// bits.Len(n-1) is the number of bits that n different values need.
	addressesPerNode := 2*podsPerNode + 3
	size.NodeMask = 32 - bits.Len(uint(addressesPerNode-1))
	nodeBits := bits.Len(uint(2*nodes - 1)) // enough for twice as many nodes
	prefixLength := size.NodeMask - nodeBits
	if prefixLength < 9 { // the other half of 10.0.0.0/8 is for hosts and Services
		return Size{},
			fmt.Errorf(
				"%d nodes with %d Pods each do not fit in 10.128.0.0/9 with room for twice as many nodes",
				nodes, podsPerNode)
	}
	// Use the default, 10.244.0.0/16, or the larger network that contains it.
	size.PodRange = netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 244}), min(prefixLength, 16)).Masked()
	return size, nil
}

// ControlPlane returns the recommended size of a control plane node that does not run etcd, for the given number of
// nodes.
func ControlPlane(nodes int) (m Machine) {
	for _, row := range controlPlanes {
		m = row.Machine
		if nodes <= row.nodes {
			break
		}
	}
	return m
}

// Node describes the capacity of a node and the resources reserved on it.
type Node struct {
	CPU, Memory, Disk resource.Quantity
	// KubeReserved and SystemReserved are keyed by resource name, as in the kubelet configuration. EvictionMemory and
	// EvictionDisk are the hard eviction thresholds.
	KubeReserved, SystemReserved map[string]resource.Quantity
	EvictionMemory, EvictionDisk resource.Quantity
}

// Allocatable returns the resources available to Pods: the capacity minus the reservations and the eviction thresholds
// ("Node Allocatable" in the Kubernetes documentation).
func (n Node) Allocatable() (cpu, memory, disk resource.Quantity, err error) {
	allocatable := func(capacity resource.Quantity, name string, threshold resource.Quantity) resource.Quantity {
		q := capacity
		q.Sub(n.KubeReserved[name])
		q.Sub(n.SystemReserved[name])
		q.Sub(threshold)
		return q
	}

	cpu = allocatable(n.CPU, "cpu", resource.Quantity{})
	memory = allocatable(n.Memory, "memory", n.EvictionMemory)
	disk = allocatable(n.Disk, "ephemeral-storage", n.EvictionDisk)
	if cpu.Sign() <= 0 || memory.Sign() <= 0 || disk.Sign() <= 0 {
		err = errors.New("the reserved resources and eviction thresholds leave nothing for Pods")
	}
	return cpu, memory, disk, err
}
