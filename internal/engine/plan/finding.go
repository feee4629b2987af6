package plan

import "github.com/kubewright/kubewright/internal/cluster/condition"

// Kind classifies a finding, so that code which diagnoses causes does not have to parse messages.
type Kind string

// The kinds that code checks for. All other findings have no kind.
const (
	KindClock Kind = "clock" // a host's clock is wrong
	// the host's clock is right, but time synchronization needs attention
	KindClockSync     Kind = "clock-sync"
	KindSwap          Kind = "swap"            // swap is on, or will be after a reboot
	KindKernel        Kind = "kernel"          // a kernel module or parameter is wrong
	KindPorts         Kind = "ports"           // a port is in use
	KindNoImage       Kind = "no-image"        // an image is missing or incomplete
	KindNoNameServers Kind = "no-name-servers" // no name server is configured
	KindFull          Kind = "full"            // the etcd database has reached its quota
	KindStaleData     Kind = "stale-data"      // an etcd member has data that the cluster cannot use
	KindCertificate   Kind = "certificate"     // certificates are expired or invalid
	KindRotation      Kind = "rotation"        // a key rotation is waiting for the user
	KindManifest      Kind = "manifest"        // a static Pod has a second manifest
	KindMount         Kind = "mount"           // a file system that holds state is not mounted
	KindPodRoute      Kind = "pod-route"       // Pods on two nodes have no route to each other
	KindPodFirewall   Kind = "pod-firewall"    // traffic from Pods to other nodes is dropped
	KindServices      Kind = "services"        // Services do not work on a node
	KindBundle        Kind = "bundle"          // the store has no usable bundle for a host's platform
	KindClusterDNS    Kind = "cluster-dns"     // the cluster DNS does not answer queries from Pods
)

// The kinds of findings about whether Kubernetes can admit, schedule and start Pods.
const (
	KindLeaderLease Kind = "leader-lease" // no controller manager or no scheduler renews its leader Lease
	KindAdmission   Kind = "admission"    // the API rejects new Pods
	KindScheduling  Kind = "scheduling"   // no node accepts Pods, or the scheduler ignores them
	KindPodSandbox  Kind = "pod-sandbox"  // a node cannot create Pod sandboxes or containers
	KindPodImage    Kind = "pod-image"    // a node cannot pull or unpack images
	KindPodAddress  Kind = "pod-address"  // several Pods have the same IP address
	KindWebhook     Kind = "webhook"      // the Service of an admission or conversion webhook has no ready endpoint
	KindAPIService  Kind = "api-service"  // an aggregated API is not available
	KindTerminating Kind = "terminating"  // a namespace is stuck in Terminating
	KindNotChecked  Kind = "not-checked"  // a health check could not run
)

// The kinds of findings about a host's own configuration.
const (
	KindOverlap    Kind = "overlap"    // an address, a route or a name server overlaps the Pod or Service CIDRs
	KindOverride   Kind = "override"   // a line in a file undoes a kernel parameter or disables a module
	KindForwarding Kind = "forwarding" // IP forwarding is off on a node
)

// The kinds of findings about the state that a node keeps on disk.
const (
	KindCorruptStore Kind = "corrupt-store" // the container runtime cannot use its store
	KindCorruptImage Kind = "corrupt-image" // the unpacked files of an image are damaged
	KindKubeletState Kind = "kubelet-state" // the kubelet's state files are damaged
	KindAddressLease Kind = "address-lease" // leases of Pod addresses are leaked or lost
)

// Severity ranks a finding.
type Severity string

// The severities. An informational finding has none.
const (
	SeverityError   Severity = "wrong"
	SeverityWarning Severity = "warning"
)

// Finding is a problem or an observation about a host or the cluster. "status" and "doctor" print it unchanged, and
// "check" adds the measured value. In a plan, it also states the effect on the planned change.
type Finding struct {
	Severity Severity `json:"severity,omitempty"` // set by Finding.Judged for a plan's findings
	Kind     Kind     `json:"kind,omitempty"`     // the finding's class; empty for most findings
	Host     string   `json:"host,omitempty"`     // empty if the finding concerns the whole cluster
	Message  string   `json:"message,omitempty"`
	Remedy   string   `json:"remedy,omitempty"`
	// Reason classifies the finding. With a Loss, it is one of condition.Allowable.
	Reason condition.Reason `json:"reason,omitempty"`
	// Application names the user's manifest or chart that the finding concerns, if any. Such a finding blocks only the
	// steps of that entry.
	Application string `json:"application,omitempty"`

	// Blocks, if true, prevents the plan from changing the host, or from changing anything if the finding concerns the
	// whole cluster.
	Blocks bool `json:"blocks,omitempty"`
	// Careful marks a warning about a destructive change in the plan itself. The message states what is or may be lost.
	Careful bool `json:"careful,omitempty"`
	// Loss states what is lost if a blocking finding is overridden with --allow, as a sentence without a final period.
	// It is empty if the finding cannot be overridden, which is the usual case: the steps could not succeed, or their
	// effect is unknown.
	Loss string `json:"loss,omitempty"`
}

// Judged converts a plan's finding into a finding about the cluster's health: an error if it blocks, and a warning if
// it has a remedy.
func (f Finding) Judged() Finding {
	switch {
	case f.Blocks:
		f.Severity = SeverityError
	case f.Remedy != "":
		f.Severity = SeverityWarning
	}
	f.Blocks, f.Careful, f.Loss = false, false, ""
	return f
}

// Override turns a blocking finding into a warning, as --allow does, if the finding states what would be lost. It
// returns other findings unchanged.
func (f Finding) Override() Finding {
	if f.Blocks && f.Loss != "" {
		f.Blocks, f.Careful, f.Remedy = false, true, ""
	}
	return f
}

// Overridden reports whether the finding would block the plan without --allow.
func (f Finding) Overridden() bool { return f.Careful && f.Loss != "" }

// harmless reports whether the finding is purely informational: it neither blocks nor warns, and has no remedy.
func (f Finding) harmless() bool { return !f.Blocks && !f.Careful && f.Remedy == "" }

func (f Finding) String() string {
	s := f.Message
	if f.Host != "" {
		s = f.Host + ": " + s
	}
	if f.Remedy != "" {
		s += ". " + f.Remedy
	}
	switch {
	case f.Overridden():
		s += ". Overridden (" + f.Reason.Flag() + "): " + f.Loss
	case f.Blocks && f.Loss != "":
		s += ". \"kubewright apply " + f.Reason.Flag() + "\" overrides this: " + f.Loss
	}
	return s
}
