package condition

// Reason classifies a fault. Reasons appear in JSON output, so a released one must keep its name.
type Reason string

// Any subject.
const (
	NotChecked       Reason = "NotChecked"       // the state could not be queried
	NotFound         Reason = "NotFound"         // an object or a file does not exist
	NotReady         Reason = "NotReady"         // the subject is not ready
	NoResponse       Reason = "NoResponse"       // a server did not respond in time
	ConnectionFailed Reason = "ConnectionFailed" // a connection to a server failed
	Starting         Reason = "Starting"         // a container is being created
	Crashed          Reason = "Crashed"          // a service or a container exited
)

// Services and static Pods.
const (
	Inactive     Reason = "Inactive"     // a systemd unit is stopped or disabled
	Suspended    Reason = "Suspended"    // a process is stopped by SIGSTOP or a frozen cgroup
	WrongFlag    Reason = "WrongFlag"    // a service rejects a flag; the peers are the flag and the file that sets it
	NotStarted   Reason = "NotStarted"   // the kubelet has not started a static Pod with its current manifest
	NoContainers Reason = "NoContainers" // a static Pod has no container, usually for lack of an image
	RuntimeDown  Reason = "RuntimeDown"  // the container runtime does not work
	CorruptStore Reason = "CorruptStore" // the container runtime cannot use its store
)

// Pods and workloads.
const (
	Unschedulable     Reason = "Unschedulable"     // the scheduler finds no node for a Pod
	HostPortsTaken    Reason = "HostPortsTaken"    // other Pods hold a Pod's host ports
	ImagePullFailed   Reason = "ImagePullFailed"   // an image cannot be pulled
	ImageNotPullable  Reason = "ImageNotPullable"  // an image has an invalid name, or is missing and must not be pulled
	ImageUnreadable   Reason = "ImageUnreadable"   // the runtime cannot inspect an image
	ContainerFailed   Reason = "ContainerFailed"   // the runtime cannot create or start a container
	PodsRejected      Reason = "PodsRejected"      // admission control rejects new Pods
	PodCreationFailed Reason = "PodCreationFailed" // a controller's last attempt to create a Pod failed
	NoExternalAddress Reason = "NoExternalAddress" // a LoadBalancer Service has no address
)

// Admission control.
const (
	Denied            Reason = "Denied"            // a working webhook or policy denies a particular object
	OverQuota         Reason = "OverQuota"         // a ResourceQuota has no room for an object
	WebhookFailed     Reason = "WebhookFailed"     // the API server cannot call a webhook
	PolicyBroken      Reason = "PolicyBroken"      // an admission policy cannot be evaluated for any object
	DependencyMissing Reason = "DependencyMissing" // a Pod's ServiceAccount or PriorityClass does not exist
)

// Nodes.
const (
	NodeUnregistered Reason = "NodeUnregistered" // the kubelet has not registered its node
	DiskPressure     Reason = "DiskPressure"     // a node has too little disk space or too few inodes
	MemoryPressure   Reason = "MemoryPressure"   // a node has too little memory
)

// The network.
const (
	AddressDeleted      Reason = "AddressDeleted"      // an address that Kubewright added to a host was deleted
	RulesFlushed        Reason = "RulesFlushed"        // Kubewright's nftables rules were flushed
	ServicesUnreachable Reason = "ServicesUnreachable" // Services do not work on a node
)

// Errors of other programs.
const (
	DiskFull            Reason = "DiskFull"            // a file system has no space left
	DiskError           Reason = "DiskError"           // a file system is read-only or reports I/O errors
	InotifyExhausted    Reason = "InotifyExhausted"    // the kernel's inotify watches are used up
	DatabaseFull        Reason = "DatabaseFull"        // the etcd database has reached its quota
	CertificateExpired  Reason = "CertificateExpired"  // a certificate has expired or is invalid
	CertificateRejected Reason = "CertificateRejected" // a peer rejects a certificate as expired
	ClockSkew           Reason = "ClockSkew"           // a clock is wrong
	PortInUse           Reason = "PortInUse"           // another process listens on a port
	BindFailed          Reason = "BindFailed"          // a server cannot listen on its address
	Killed              Reason = "Killed"              // a process received SIGKILL, usually for lack of memory
	SwapOn              Reason = "SwapOn"              // swap is on, or will be after a reboot
	NoBufferSpace       Reason = "NoBufferSpace"       // a network table of the kernel is full
	NoPodAddress        Reason = "NoPodAddress"        // no IP address is free for a new Pod
	ExecFailed          Reason = "ExecFailed"          // a container's program is missing or cannot be executed
	NotSupported        Reason = "NotSupported"        // the kernel lacks a module or a feature
	LookupFailed        Reason = "LookupFailed"        // a name server does not respond
	HandshakeTimeout    Reason = "HandshakeTimeout"    // a TLS handshake timed out
	EtcdTimeout         Reason = "EtcdTimeout"         // etcd timed out or has no leader
	NodesExcluded       Reason = "NodesExcluded"       // taints or cordons keep a Pod off the nodes
	DeadlineExceeded    Reason = "DeadlineExceeded"    // a request timed out
)
