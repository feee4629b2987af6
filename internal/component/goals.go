package component

import (
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// This file defines all goals: named states that steps can wait for. A component provides a goal if its steps bring
// that state about.

// onHost returns a function that creates the named goal (a state that steps can wait for) for a given host.
func onHost(name string) func(host string) plan.Goal {
	return func(host string) plan.Goal { return plan.Goal{Name: name, Host: host} }
}

// These functions return goals (states that steps can wait for) that concern a single host.
var (
	// Prepared means that the host's operating system is prepared. The hostprep component provides this goal, along
	// with other early steps.
	Prepared = onHost("host preparation")
	// Binaries means that the Kubernetes binaries are installed on the host. The kubelet component provides this goal.
	Binaries = onHost("Kubernetes binaries")
	// Images means that the host's container runtime has the images that the host needs. The runtime component provides
	// this goal.
	Images = onHost("images")
	// CAs means that the host has the CA certificates. The authority component provides this goal.
	CAs = onHost("CA certificates")
	// APIPath means that the host can reach the API through a load balancer. The loadbalancer component provides this
	// goal, mainly on nodes that have not joined yet.
	APIPath = onHost("path to the API")
	// APIPort means that no load balancer occupies the API server's port on the host. The loadbalancer component
	// provides this goal on VRRP hosts.
	APIPort = onHost("free port of the API")
	// StaticPods means that the host's kubelet is ready to run static Pods. The kubelet component provides this goal,
	// unless the running kubelet already manages those Pods.
	StaticPods = onHost("kubelet for static Pods")
	// Drained means that the host's node is drained. The node component provides this goal (see transition.Drains).
	Drained = onHost("drained node")
	// Kubelet means that the host's kubelet is configured and healthy. The kubelet component provides this goal.
	Kubelet = onHost("kubelet")
	// PodsRestarted means that the host's static Pods are running again after a restart. The kubelet component provides
	// this goal in a minor upgrade, and the runtime component in a change of container runtime.
	PodsRestarted = onHost("restarted static Pods")
	// APIServer means that the host's API server is up to date and healthy. The controlplane component provides this
	// goal.
	APIServer = onHost("API server")
	// APIServerGone means that the API server has stopped on a host that leaves the control plane. The leave component
	// provides this goal.
	APIServerGone = onHost("API server stopped")
	// RuntimeChanged means that the host has switched to another container runtime. The runtime component provides this
	// goal.
	RuntimeChanged = onHost("new container runtime")
	// DNSCacheAddress means that the host has the IP address of the node-local DNS cache. The nodelocaldns component
	// provides this goal, unless the kubelet already gives that address to Pods.
	DNSCacheAddress = onHost("address of the DNS cache")
)

// These goals (states that steps can wait for) concern the whole cluster.
var (
	// KeysPlaced means that all control plane hosts have the CA keys. The authority component provides this goal.
	KeysPlaced = plan.Goal{Name: "CA keys on all control planes"}
	// KeysKept means that at least one control plane host has the CA keys. The authority component provides this goal.
	KeysKept = plan.Goal{Name: "CA keys on a control plane", AtLeast: 1}
	// KeysRecorded means that all control plane hosts have stored the current key rotation state. The authority
	// component provides this goal, except in a round that advances a key rotation to its next stage.
	KeysRecorded = plan.Goal{Name: "key record on all control planes"}
	// BackupSettings means that the backup timers of all control plane hosts have the current program and settings. The
	// backups component provides this goal only in a round that replaces the backup key.
	BackupSettings = plan.Goal{Name: "backup settings on all control planes"}
	// KeysInUse means that the keys of the current key rotation stage are in use. Every component that reads keys
	// provides this goal (see keyuse.Goal).
	KeysInUse = plan.Goal{Name: "keys of this stage in use"}
	// KeysOnWorkers means that most workers use the keys of the current key rotation stage. During an urgent rotation,
	// workers provide this goal instead of KeysInUse.
	KeysOnWorkers = plan.Goal{Name: "keys of this stage on workers", Mostly: true}
	// Writable means that etcd accepts writes. The etcd component provides this goal while the main etcd cluster has a
	// NOSPACE alarm.
	Writable = plan.Goal{Name: "etcd takes writes"}
	// Saved means that a tested backup exists. The backups component provides this goal before an upgrade that only a
	// restore can undo.
	Saved = plan.Goal{Name: "a tested backup"}
	// VIPHeld means that a host holds the virtual IP. The loadbalancer component provides this goal on VRRP hosts.
	VIPHeld = plan.Goal{Name: "a holder of the virtual IP", AtLeast: 1}
	// Balanced means that the load balancers have the current list of control plane hosts. The loadbalancer component
	// provides this goal.
	Balanced = plan.Goal{Name: "load balancers know the control planes"}
	// APIReady means that at least one API server is healthy. The controlplane component provides this goal.
	APIReady = plan.Goal{Name: "an API server", AtLeast: 1}
	// NewAPIServers means that all newly added API servers are healthy. The controlplane component provides this goal
	// on hosts that had no API server.
	NewAPIServers = plan.Goal{Name: "new API servers"}
	// Upgraded means that all existing API servers run the new version. The controlplane component provides this goal
	// during an upgrade.
	Upgraded = plan.Goal{Name: "API servers of the new version"}
	// APIVersionsKnown means that the versions of all API servers are known, which is not the case while a control
	// plane host is unreachable. A kubelet's upgrade to a newer minor version waits for this goal.
	APIVersionsKnown = plan.Goal{Name: "versions of all API servers are known"}
	// NodeImages means that most nodes have their container images; workload rollouts tolerate the same share of failed
	// nodes. The runtime component provides this goal on nodes that have joined, and on all nodes of a new cluster with
	// standalone control planes.
	NodeImages = plan.Goal{Name: "images on the nodes", Mostly: true}
	// Repointed means that the API servers use the new list of etcd members. The controlplane component provides this
	// goal for API servers that use etcd members on other hosts.
	Repointed = plan.Goal{Name: "API servers use the new etcd members"}
	// RepointedEvents means that the API servers use the new member list of the etcd cluster that stores events. The
	// controlplane component provides this goal on hosts that already had an API server.
	RepointedEvents = plan.Goal{Name: "API servers use the new etcd members for events"}
	// Access means that the cluster's RBAC roles and bindings exist. The clusterobjects component provides this goal.
	Access = plan.Goal{Name: "roles of the cluster"}
	// CanJoin means that the API objects that kubelets need to join the cluster exist. The clusterobjects component
	// provides this goal.
	CanJoin = plan.Goal{Name: "kubelets can join"}
	// PlanesAreNodes means that the control plane hosts have Node objects. The node component provides this goal for
	// control plane hosts that are about to register as nodes.
	PlanesAreNodes = plan.Goal{Name: "nodes of the control planes"}
	// RuntimesProven means that Pods run under the new container runtime. The runtime component provides this goal on
	// nodes where an earlier apply left a runtime change unfinished.
	RuntimesProven = plan.Goal{Name: "Pods under new container runtimes"}
	// CheckpointsProven means that kubelets have started after their CPU or memory manager checkpoints were deleted.
	// The kubelet component provides this goal on hosts whose checkpoint is deleted without a drain, or whose kubelet
	// did not start after such a deletion.
	CheckpointsProven = plan.Goal{Name: "kubelets with new checkpoints"}
	// FirstPods means that the rollout of CoreDNS has ended, even if it failed. The dns component provides this goal.
	FirstPods = plan.Goal{Name: "the first Pods", Mostly: true}
	// Networked means that kube-proxy, the Pod network and cluster DNS are rolled out, so that Pods can move between
	// nodes. The kubeproxy, network, providers and dns components provide this goal.
	Networked = plan.Goal{Name: "kube-proxy, Pod network and DNS"}
)

// AfterFirstPods returns the goals of a step that a new cluster does not need for its first Pods. Such a step would
// slow their start, and can instead use the 15 s in which metrics-server waits for its second sample.
func (c Context) AfterFirstPods() []plan.Goal {
	if !c.IsCreating() || c.Cluster.Addons.MetricsServer.Disabled {
		return nil
	}
	return []plan.Goal{FirstPods}
}

// ProvidersReady means that the network plugin and the cloud controller from manifests and charts serve the nodes. The
// providers component provides this goal, if an entry has provides.
var ProvidersReady = plan.Goal{Name: "network plugin and cloud controller"}

// AddonsReady means that the add-ons on which applications rely are rolled out: local storage, LoadBalancer addresses
// and the ingress controller. The components of these add-ons provide this goal.
var AddonsReady = plan.Goal{Name: "storage, load balancer and ingress add-ons"}

// ApplicationReady returns the goal that is reached when the named manifest or chart is applied and its workloads are
// rolled out. The manifests and charts components provide this goal.
func ApplicationReady(name string) plan.Goal { return plan.Goal{Name: "application " + name} }

// ApplicationImages returns the goal that is reached when nearly all nodes have the collected images of the named
// manifest or chart. The runtime package provides this goal, if the entry has such images.
func ApplicationImages(name string) plan.Goal {
	return plan.Goal{Name: "collected images of " + name, Mostly: true}
}

// Quorum returns the goal that is reached when a majority of an etcd cluster's members are healthy. The step that runs
// each member contributes to this goal.
func Quorum(e cluster.EtcdCluster) plan.Goal {
	return plan.Goal{Name: "quorum of " + e.Name, AtLeast: quorum.Majority(len(e.Hosts))}
}

// AnyMember returns the goal that is reached when at least one member of an etcd cluster answers.
func AnyMember(e cluster.EtcdCluster) plan.Goal {
	return plan.Goal{Name: "a member of " + e.Name, AtLeast: 1}
}

// Member returns the goal that is reached when a host's etcd member is healthy or, with an external etcd, when the host
// has the client credentials.
func Member(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member", Host: host}
}

// MemberListed returns the goal that is reached when a host's etcd member is in the member list with the desired peer
// URL. Only steps that add a member or change its peer URL provide this goal.
func MemberListed(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: "etcd lists the " + e.Name + " member", Host: host}
}

// MemberVotes returns the goal that is reached when a host's etcd member is a voting member. Only steps that promote a
// new learner provide this goal.
func MemberVotes(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member votes", Host: host}
}

// MemberRemoved returns the goal that is reached when a host's etcd member has been removed from its etcd cluster.
func MemberRemoved(e cluster.EtcdCluster, host string) plan.Goal {
	return plan.Goal{Name: e.Name + " member removed", Host: host}
}
