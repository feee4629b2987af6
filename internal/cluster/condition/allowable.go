package condition

import (
	"slices"
	"strings"
)

// Reasons for refusing a plan.
const (
	AdoptionUnfinished Reason = "AdoptionUnfinished" // the adoption of a kubeadm cluster is unfinished

	BackupFailed  Reason = "BackupFailed"  // a backup or its restore test failed
	ClusterRename Reason = "ClusterRename" // the hosts belong to a cluster of another name
	Downgrade     Reason = "Downgrade"     // a bundle has an older revision or component than the cluster
	EtcdReplaced  Reason = "EtcdReplaced"  // the external etcd has another cluster ID
	Fapolicyd     Reason = "Fapolicyd"     // fapolicyd has no rules for the cluster's binaries
	HandlerInUse  Reason = "HandlerInUse"  // a host would lose a runtime handler that its Pods use
	ImagesSkipped Reason = "ImagesSkipped" // add-ons get new images that a skipped, running worker lacks
	Interruption  Reason = "Interruption"  // a drain would evict the last ready replica of a workload
	KernelTooOld  Reason = "KernelTooOld"  // a kernel is too old for kube-proxy's mode
	MassRemoval   Reason = "MassRemoval"   // the cluster file removes many hosts at once
	ModuleMissing Reason = "ModuleMissing" // a kernel module is not installed
	PluginChange  Reason = "PluginChange"  // the network plugin changes to or from Calico
	PodCIDRFull   Reason = "PodCIDRFull"   // no Pod CIDR is left for a new node of an adopted cluster

	DockerDataLoss  Reason = "DockerDataLoss"  // Docker would be removed with containers or volumes of the user
	ProviderRemoval Reason = "ProviderRemoval" // the file drops the entry of a network plugin or cloud controller
	RemovedAPI      Reason = "RemovedAPI"      // an upgrade removes an API version that is in use
	RouterRemoval   Reason = "RouterRemoval"   // the file drops a BGP router with which nodes have sessions
	WorkerStranded  Reason = "WorkerStranded"  // a skipped worker would know none of the remaining API servers
)

// Allowable returns the reasons of the refusals that a user can override.
func Allowable() []Reason {
	return []Reason{AdoptionUnfinished, BackupFailed, ClusterRename, CorruptStore, DockerDataLoss, DormantPolicies,
		Downgrade, EtcdReplaced, Fapolicyd, HandlerInUse, ImagesSkipped, Interruption, KernelTooOld, MassRemoval,
		ModuleMissing, PluginChange, PodCIDRFull, PodNetworkPublic, PodsRejected, PortInUse, PortUnreachable,
		ProviderRemoval, Regression, RemovedAPI, RouterRemoval, RuntimeDown, Unencrypted, WorkerStranded}
}

// Flag returns the narrowest flag that overrides a refusal with this reason.
func (r Reason) Flag() string {
	if slices.Contains(Allowable(), r) {
		return "--allow " + string(r)
	}
	return "--force"
}

// Allowed holds the refusals that the user overrides: all of them with --force, or some with --allow.
type Allowed struct {
	All     bool
	Reasons []Reason
	// RegressionsOn names the hosts from --allow Regression=HOST.
	RegressionsOn []string
	// InterruptionsOf names the workloads from --allow Interruption=NAMESPACE/NAME.
	InterruptionsOf []string
}

// Has reports whether refusals with the given reason are overridden. Some reasons must be named, because scripts that
// always pass --force would otherwise spread every bad change, take over kubeadm's hosts without drains, undo
// security fixes, cut off applications with NetworkPolicies that never had an effect, and turn encryption off.
func (a Allowed) Has(r Reason) bool {
	mustBeNamed := slices.Contains([]Reason{Regression, AdoptionUnfinished, Downgrade, DormantPolicies, Unencrypted}, r)
	return (a.All && !mustBeNamed) || slices.Contains(a.Reasons, r)
}

// AcceptsRegression reports whether a host may fail its test after a change.
func (a Allowed) AcceptsRegression(host string) bool {
	return a.Has(Regression) || slices.Contains(a.RegressionsOn, host)
}

// RegressionFlag returns the flag that accepts the regression of one host.
func RegressionFlag(host string) string { return Regression.Flag() + "=" + host }

// Overrides reports whether the refusal that a condition describes is overridden. The subject of an Interruption is a
// workload, and its peer the node of the last replica.
func (a Allowed) Overrides(c Condition) bool {
	if c.Reason == Interruption && (a.AcceptsLossOf(c.Subject) || a.AcceptsRegression(c.Peer)) {
		return true
	}
	return a.Has(c.Reason)
}

// AcceptsLossOf reports whether a workload may stay down after a drain. As with regressions, --force is not enough.
func (a Allowed) AcceptsLossOf(workload string) bool {
	return slices.Contains(a.Reasons, Interruption) || slices.Contains(a.InterruptionsOf, WorkloadName(workload))
}

// InterruptionFlag returns the flag that accepts the interruption of one workload.
func InterruptionFlag(workload string) string {
	return Interruption.Flag() + "=" + WorkloadName(workload)
}

// WorkloadName returns a workload's name without its kind: "shop/web" for "Deployment shop/web".
func WorkloadName(workload string) string { return workload[strings.LastIndex(workload, " ")+1:] }
