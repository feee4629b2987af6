package plan

// Kind says what a finding is about, for who looks for causes: messages are for humans.
type Kind string

// The kinds that somebody looks for; all else has none.
const (
	KindClock         Kind = "clock"           // a clock is off
	KindClockSync     Kind = "clock-sync"      // what keeps a clock that is right, or that nothing does
	KindSwap          Kind = "swap"            // swap is on, or comes back
	KindKernel        Kind = "kernel"          // a kernel module or parameter
	KindPorts         Kind = "ports"           // a port is in use
	KindNoImage       Kind = "no-image"        // an image is missing or incomplete
	KindNoNameServers Kind = "no-name-servers" // no name server is configured
	KindFull          Kind = "full"            // the database of etcd has reached its quota
	KindStaleData     Kind = "stale-data"      // an etcd member has data that the cluster cannot use
	KindCertificate   Kind = "certificate"     // certificates are expired or invalid
	KindRotation      Kind = "rotation"        // the rotation of a key waits for somebody
	KindManifest      Kind = "manifest"        // a static Pod has a second manifest
	KindMount         Kind = "mount"           // a file system that holds state is not mounted
	KindPodRoute      Kind = "pod-route"       // there is no route between Pods of two nodes
	KindPodFirewall   Kind = "pod-firewall"    // something drops what Pods send to other nodes
	KindServices      Kind = "services"        // Services do not work on a node
	KindClusterDNS    Kind = "cluster-dns"     // the cluster's DNS does not answer Pods
)

// Severity says how bad a finding is.
type Severity string

// The severities. What is only to be known has none.
const (
	SeverityError   Severity = "wrong"
	SeverityWarning Severity = "warning"
)

// Finding is something that was found out about a host or a cluster. "status" and "doctor" show it as it is, "check"
// with what was measured; in a plan it says what it means for the change.
type Finding struct {
	Severity Severity `json:"severity,omitempty"` // see Judged
	Kind     Kind     `json:"kind,omitempty"`     // empty of most
	Host     string   `json:"host,omitempty"`     // empty if it is about the cluster
	Message  string   `json:"message,omitempty"`
	Remedy   string   `json:"remedy,omitempty"`

	// Blocks says that a plan changes nothing on the host while it is so, or nothing at all if it is about the cluster.
	Blocks bool `json:"blocks,omitempty"`
	// Careful says that it is a destructive change of the plan itself: what is lost, or may be.
	Careful bool `json:"careful,omitempty"`
	// Loss says of what blocks what is lost if it is overridden, as a sentence without its end. It is empty of what
	// cannot be overridden, which is most: where the steps could not succeed, or nobody knows what would come of them.
	Loss string `json:"loss,omitempty"`
}

// Judged is a plan's finding as one about the cluster: an error if it blocks, a warning if there is something to do
// about it.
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

// Override has what blocks be a warning instead, if what is lost by it is known; all else stays what it is.
func (f Finding) Override() Finding {
	if f.Blocks && f.Loss != "" {
		f.Blocks, f.Careful, f.Remedy = false, true, ""
	}
	return f
}

// Overridden says that it would block if nobody had overridden it.
func (f Finding) Overridden() bool { return f.Careful && f.Loss != "" }

// harmless says that nothing can be done about it, and nothing has to be.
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
		s += ". Overridden (--force): " + f.Loss
	case f.Blocks && f.Loss != "":
		s += ". \"kubewright apply --force\" overrides this: " + f.Loss
	}
	return s
}
