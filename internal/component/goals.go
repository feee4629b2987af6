package component

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/plan"
)

// These are all goals, each with the component that provides it.

// onHost is a goal that each host has.
func onHost(name string) func(host string) plan.Goal {
	return func(host string) plan.Goal { return plan.Goal{Name: name, Host: host} }
}

// Goals of a host.
var (
	Prepared      = onHost("host preparation")        // hostprep
	Binaries      = onHost("Kubernetes binaries")     // kubelet
	Images        = onHost("images")                  // runtime
	CAs           = onHost("CA certificates")         // authority
	APIPath       = onHost("path to the API")         // loadbalancer, on nodes that have not joined
	APIPort       = onHost("free port of the API")    // loadbalancer, on VRRP hosts
	StaticPods    = onHost("kubelet for static Pods") // kubelet, unless it runs them already
	Drained       = onHost("drained node")            // node, where Context.Drains
	Kubelet       = onHost("kubelet")                 // kubelet
	PodsRestarted = onHost("restarted static Pods")   // kubelet of another minor version; runtime that changes
	APIServer     = onHost("API server")              // controlplane
	APIServerGone = onHost("API server stopped")      // leave

	RuntimeChanged  = onHost("new container runtime")    // runtime, where it changes
	DNSCacheAddress = onHost("address of the DNS cache") // nodelocaldns, until the kubelet hands it out
)

// Goals of the cluster.
var (
	KeysPlaced = plan.Goal{Name: "CA keys on all control planes"}          // authority
	KeysKept   = plan.Goal{Name: "CA keys on a control plane", AtLeast: 1} // authority
	// authority, unless the record is to go to its next stage
	KeysRecorded = plan.Goal{Name: "key record on all control planes"}
	// all that read keys (Context.KeysInUse)
	KeysInUse     = plan.Goal{Name: "keys of this stage in use"}
	KeysOnWorkers = plan.Goal{Name: "keys of this stage on workers", Mostly: true}
	// etcd, while the main one has the alarm NOSPACE
	Writable = plan.Goal{Name: "etcd takes writes"}
	// backups, before an upgrade that only one undoes
	Saved    = plan.Goal{Name: "a tested backup"}
	VIPHeld  = plan.Goal{Name: "a holder of the virtual IP", AtLeast: 1} // loadbalancer, on VRRP hosts
	Balanced = plan.Goal{Name: "load balancers know the control planes"} // loadbalancer
	APIReady = plan.Goal{Name: "an API server", AtLeast: 1}              // controlplane
	// controlplane, where there was none
	NewAPIServers = plan.Goal{Name: "new API servers"}
	Upgraded      = plan.Goal{Name: "API servers of the new version"} // controlplane, in an upgrade
	// withheld by unreachable control planes; a kubelet of a newer minor version needs it
	APIVersionsKnown = plan.Goal{Name: "versions of all API servers are known"}
	// runtime, of hosts that are nodes by now; rollouts leave out as many
	NodeImages = plan.Goal{Name: "images on the nodes", Mostly: true}
	// controlplane, where they ask members on other hosts
	Repointed = plan.Goal{Name: "API servers use the new etcd members"}
	// controlplane, where there was one
	RepointedEvents = plan.Goal{Name: "API servers use the new etcd members for events"}
	Access          = plan.Goal{Name: "roles of the cluster"} // clusterobjects
	CanJoin         = plan.Goal{Name: "kubelets can join"}    // clusterobjects
	// node, of those that become nodes
	PlanesAreNodes = plan.Goal{Name: "nodes of the control planes"}
	// runtime, on nodes whose change of it an earlier apply did not finish
	RuntimesProven = plan.Goal{Name: "Pods under new container runtimes"}
	// kubelet, on hosts that lose a checkpoint without a drain, or lost one and whose kubelet did not come up
	CheckpointsProven = plan.Goal{Name: "kubelets with new checkpoints"}
	// kubeproxy, network, dns: what has to follow Pods that move
	Networked = plan.Goal{Name: "kube-proxy, Pod network and DNS"}
)

// Quorum is provided by each member of an etcd cluster.
func Quorum(e cluster.EtcdCluster) plan.Goal {
	return plan.Goal{Name: "quorum of " + e.Name, AtLeast: len(e.Hosts)/2 + 1}
}

// AnyMember is, too: that one of them answers.
func AnyMember(e cluster.EtcdCluster) plan.Goal {
	return plan.Goal{Name: "a member of " + e.Name, AtLeast: 1}
}

// Member is that the member of a host is healthy; of an external etcd, that its host has what it is asked with.
func Member(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member", Host: host}
}

// MemberListed is that its cluster knows the member, at the address that it is to have. Only members that are added or
// moved provide it.
func MemberListed(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: "etcd lists the " + e.Name + " member", Host: host}
}

// MemberVotes is that it votes. Only etcd members that are added, and do not yet, provide it.
func MemberVotes(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member votes", Host: host}
}

// MemberRemoved is that it was removed from its cluster.
func MemberRemoved(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member removed", Host: host}
}
