package component

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/plan"
)

// This file defines all goals. The comment on each names the component that provides it.

// onHost returns a constructor for a per-host goal.
func onHost(name string) func(host string) plan.Goal {
	return func(host string) plan.Goal { return plan.Goal{Name: name, Host: host} }
}

// Per-host goals.
var (
	Prepared      = onHost("host preparation")        // hostprep
	Binaries      = onHost("Kubernetes binaries")     // kubelet
	Images        = onHost("images")                  // runtime
	CAs           = onHost("CA certificates")         // authority
	APIPath       = onHost("path to the API")         // loadbalancer, on nodes that have not joined
	APIPort       = onHost("free port of the API")    // loadbalancer, on VRRP hosts
	StaticPods    = onHost("kubelet for static Pods") // kubelet, unless it already runs the static Pods
	Drained       = onHost("drained node")            // node, if Context.Drains is true
	Kubelet       = onHost("kubelet")                 // kubelet
	PodsRestarted = onHost("restarted static Pods")   // kubelet, in a minor upgrade; runtime, in a runtime change
	APIServer     = onHost("API server")              // controlplane
	APIServerGone = onHost("API server stopped")      // leave

	RuntimeChanged  = onHost("new container runtime")    // runtime, in a runtime change
	DNSCacheAddress = onHost("address of the DNS cache") // nodelocaldns, until the kubelet gives it to Pods
)

// Cluster-wide goals.
var (
	KeysPlaced = plan.Goal{Name: "CA keys on all control planes"}          // authority
	KeysKept   = plan.Goal{Name: "CA keys on a control plane", AtLeast: 1} // authority
	// KeysRecorded is provided by the authority component, except in a round that advances a key rotation to its next
	// stage.
	KeysRecorded = plan.Goal{Name: "key record on all control planes"}
	// every component that reads keys (see Context.KeysInUse)
	KeysInUse     = plan.Goal{Name: "keys of this stage in use"}
	KeysOnWorkers = plan.Goal{Name: "keys of this stage on workers", Mostly: true}
	// etcd, while the main cluster has a NOSPACE alarm
	Writable = plan.Goal{Name: "etcd takes writes"}
	// backups, before an upgrade that only a restore can undo
	Saved    = plan.Goal{Name: "a tested backup"}
	VIPHeld  = plan.Goal{Name: "a holder of the virtual IP", AtLeast: 1} // loadbalancer, on VRRP hosts
	Balanced = plan.Goal{Name: "load balancers know the control planes"} // loadbalancer
	APIReady = plan.Goal{Name: "an API server", AtLeast: 1}              // controlplane
	// controlplane, on hosts that had no API server
	NewAPIServers = plan.Goal{Name: "new API servers"}
	Upgraded      = plan.Goal{Name: "API servers of the new version"} // controlplane, in an upgrade
	// withheld by unreachable control planes; a kubelet of a newer minor version needs it
	APIVersionsKnown = plan.Goal{Name: "versions of all API servers are known"}
	// runtime, on hosts that are already nodes; rollouts tolerate the same share of failures
	NodeImages = plan.Goal{Name: "images on the nodes", Mostly: true}
	// controlplane, if API servers use etcd members on other hosts
	Repointed = plan.Goal{Name: "API servers use the new etcd members"}
	// controlplane, on hosts that already had an API server
	RepointedEvents = plan.Goal{Name: "API servers use the new etcd members for events"}
	Access          = plan.Goal{Name: "roles of the cluster"} // clusterobjects
	CanJoin         = plan.Goal{Name: "kubelets can join"}    // clusterobjects
	// node, for control plane hosts that are about to register as nodes
	PlanesAreNodes = plan.Goal{Name: "nodes of the control planes"}
	// runtime, on nodes where an earlier apply left a runtime change unfinished
	RuntimesProven = plan.Goal{Name: "Pods under new container runtimes"}
	// kubelet, on hosts whose checkpoint is deleted without a drain, or whose kubelet did not start after such a
	// deletion
	CheckpointsProven = plan.Goal{Name: "kubelets with new checkpoints"}
	// kubeproxy, network and dns: the components that must keep up when Pods move
	Networked = plan.Goal{Name: "kube-proxy, Pod network and DNS"}
)

// Quorum returns the goal that a majority of an etcd cluster is healthy. Every member provides it.
func Quorum(e cluster.EtcdCluster) plan.Goal {
	return plan.Goal{Name: "quorum of " + e.Name, AtLeast: len(e.Hosts)/2 + 1}
}

// AnyMember returns the goal that at least one member of an etcd cluster answers. Every member provides it.
func AnyMember(e cluster.EtcdCluster) plan.Goal {
	return plan.Goal{Name: "a member of " + e.Name, AtLeast: 1}
}

// Member returns the goal that a host's etcd member is healthy. For an external etcd, it means that the host has the
// client credentials.
func Member(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member", Host: host}
}

// MemberListed returns the goal that a host's member is in etcd's member list with the desired peer URL. Only members
// that are added or get a new peer URL provide it.
func MemberListed(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: "etcd lists the " + e.Name + " member", Host: host}
}

// MemberVotes returns the goal that a host's member is a voter. Only new members that have not been promoted yet
// provide it.
func MemberVotes(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member votes", Host: host}
}

// MemberRemoved returns the goal that a host's member has been removed from its etcd cluster.
func MemberRemoved(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member removed", Host: host}
}
