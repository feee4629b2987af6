package facts

import (
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// ProofsFile holds the JSON form of Proofs on control plane and etcd hosts. It is not kept on the changed host itself,
// because a bad change can lock Kubewright out of that host.
const ProofsFile = "/var/lib/kubewright/history/proofs.json"

// Proofs lists the hosts that were changed, and have not shown since that they still work.
type Proofs struct {
	// Serial grows with each write. An empty list is kept, so that it outranks the copy on a host that missed a write.
	Serial  int                     `json:"serial"`
	Pending map[string]PendingProof `json:"pending,omitempty"`
	// Evictions holds the nodes that were drained, and whose workloads are not known to be back.
	Evictions map[string]Evictions `json:"evictions,omitempty"`
	// Turns holds the hosts for which a rollout has run beforeDrain, and has yet to pause or to run afterReady.
	Turns map[string]OpenTurn `json:"turns,omitempty"`
	// Cluster is the pending test of the cluster as a whole. It uses only Steps, Passed, Served and Failure.
	Cluster *PendingProof `json:"cluster,omitempty"`
	// Status is the baseline of the final check of status, until that check has passed. Without it, the next change
	// takes a new baseline.
	Status *StatusBaseline `json:"status,omitempty"`
}

// Evictions describes the workloads that a drain disturbs. It is stored before the first eviction.
type Evictions struct {
	Workloads []Evicted `json:"workloads"`
	// Timeout limits the wait for them after the uncordon.
	Timeout time.Duration `json:"timeout"`
	// Failure is the regression, once one was found. Tested is true if the running command has found it.
	Failure string `json:"failure,omitempty"`
	Tested  bool   `json:"-"`
}

// Evicted describes the direct controller of evicted Pods, as it was before the drain.
type Evicted struct {
	// Workload is the name that users know. The ReplicaSets of a Deployment share it: "Deployment shop/web".
	Workload   string `json:"workload"`
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
	// Revision is the revision in which a StatefulSet created Pods.
	Revision string `json:"revision,omitempty"`
	// Ready is the number of stable replicas. It is 0 if the drain evicts none of them.
	Ready int `json:"ready"`
	// Leaving is the number of those replicas that the drain evicts. In a record without Leaving, Degraded and Short,
	// the drain waits for a replacement, and then stops.
	Leaving int `json:"leaving,omitempty"`
	// Replicated is true if the workload had several ready replicas.
	Replicated bool `json:"replicated,omitempty"`
	// Degraded is true if the workload wanted several replicas, but had one ready and no other starting.
	Degraded bool `json:"degraded,omitempty"`
	// Short is true if an earlier drain left the workload with fewer than Ready replicas.
	Short bool `json:"short,omitempty"`
	// Unstable holds the UIDs of the Pods that were unready or crashing already.
	Unstable []string `json:"unstable,omitempty"`
}

// DaemonSet identifies a DaemonSet that had a stable Pod on a host before a change.
type DaemonSet struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	UID       string `json:"uid"`
	// Generation grows when the user edits the DaemonSet.
	Generation int64 `json:"generation"`
}

// OpenTurn describes a host's unfinished turn in a rollout. It is stored before the change starts.
type OpenTurn struct {
	Canary bool `json:"canary,omitempty"`
}

// PendingProof describes what worked on a host before a change. It is stored before the change starts.
type PendingProof struct {
	// Steps names the steps that changed the host, and Resources some of the resources that they changed.
	Steps     []string `json:"steps"`
	Resources []string `json:"resources,omitempty"`
	// Canary is true if no other host of the disruption group had passed.
	Canary bool `json:"canary,omitempty"`
	// Passed lists the checks that passed before the change.
	Passed []ProofCheck `json:"passed,omitempty"`
	// Served holds the ranges of the nodes that reached a new Service before a change to the cluster. Without it, only
	// the test Pod's node must reach one.
	Served []string `json:"served,omitempty"`
	// Images holds, by registry, an image that the host could pull before its registry settings changed.
	Images map[string]string `json:"images,omitempty"`
	// MaxPods is the number of Pods that the node accepted.
	MaxPods int64 `json:"maxPods,omitempty"`
	// Watched holds the UIDs of the Pods that were ready, in the boot with the ID BootID. Without it, only the Pods of
	// a stored failure are checked.
	Watched []string `json:"watched,omitempty"`
	BootID  string   `json:"bootID,omitempty"`
	// DaemonSets lists those that must have a ready Pod on the node. DrainTimeout limits the wait for them if the node
	// was drained. In a record without them, the DaemonSets' Pods are in Watched.
	DaemonSets   []DaemonSet   `json:"daemonSets,omitempty"`
	DrainTimeout time.Duration `json:"drainTimeout,omitempty"`
	// Controllers holds the UIDs of the controllers of some watched Pods that were seen unready. Their new Pods on the
	// node are watched too.
	Controllers []string `json:"controllers,omitempty"`
	// Settings names the changed resources that must still be in effect after the test.
	Settings []string `json:"settings,omitempty"`
	// Failure is the regression, once one was found. Pods holds the UIDs of some Pods that were no longer ready.
	Failure condition.Condition `json:"failure,omitzero"`
	Pods    []string            `json:"pods,omitempty"`
	// Check is the check that failed, if it is known. Without it, a failure concerns Pods if Pods names some.
	Check ProofCheck `json:"check,omitempty"`
	// Corrected lists the steps that a rollback, and no other command, has changed on the host since the failure.
	// Without it, the host holds up a rollback that has nothing to undo on it.
	Corrected []string `json:"corrected,omitempty"`
	// Tested is true if the running command has already seen the host fail.
	Tested bool `json:"-"`
}

// ProofCheck names one part of a host's proof.
type ProofCheck string

// The checks.
const (
	CheckLogin     ProofCheck = "login"
	CheckNode      ProofCheck = "node"
	CheckPressure  ProofCheck = "pressure"
	CheckStart     ProofCheck = "start"
	CheckPeerIPv4  ProofCheck = "peer-ipv4"
	CheckPeerIPv6  ProofCheck = "peer-ipv6"
	CheckInbound   ProofCheck = "inbound"
	CheckService   ProofCheck = "service"
	CheckNodePort  ProofCheck = "node-port"
	CheckDNS       ProofCheck = "dns"
	CheckPolicy    ProofCheck = "policy"
	CheckLog       ProofCheck = "log"
	CheckReadyPods ProofCheck = "ready-pods"
)
