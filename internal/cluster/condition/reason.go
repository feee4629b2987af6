package condition

// Reason classifies a fault. Reasons appear in JSON output, so a released one must keep its name.
type Reason string

// Any subject.
const (
	NotChecked       Reason = "NotChecked"       // the state could not be queried
	NotFound         Reason = "NotFound"         // an object or a file does not exist
	NotReady         Reason = "NotReady"         // the subject is not ready
	Unreconciled     Reason = "Unreconciled"     // an operator has not made its custom resource ready
	NoResponse       Reason = "NoResponse"       // a server did not respond in time
	ConnectionFailed Reason = "ConnectionFailed" // a connection to a server failed
	Starting         Reason = "Starting"         // a container is being created
	Crashed          Reason = "Crashed"          // a service or a container exited
)

// Services and static Pods.
const (
	Inactive            Reason = "Inactive"            // a systemd unit is stopped or disabled
	Suspended           Reason = "Suspended"           // a process is stopped by SIGSTOP or a frozen cgroup
	WrongFlag           Reason = "WrongFlag"           // a service rejects a flag that a file on the host sets
	NotStarted          Reason = "NotStarted"          // the kubelet has not started a Pod's current manifest
	NoContainers        Reason = "NoContainers"        // a static Pod has no container, usually for lack of an image
	RuntimeDown         Reason = "RuntimeDown"         // the container runtime does not work
	CorruptStore        Reason = "CorruptStore"        // the container runtime cannot use its store
	CorruptImage        Reason = "CorruptImage"        // the unpacked files of an image are damaged
	CorruptKubeletState Reason = "CorruptKubeletState" // the kubelet's state files are damaged
	ImageMissing        Reason = "ImageMissing"        // an image of the bundle is missing or incomplete
	DuplicateManifest   Reason = "DuplicateManifest"   // one of the cluster's static Pods has a second manifest
	StrayManifest       Reason = "StrayManifest"       // the static Pod directory has a stray file
	AuditLogLost        Reason = "AuditLogLost"        // an API server no longer writes its audit log
	ControllerOff       Reason = "ControllerOff"       // a controller that the cluster needs is turned off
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
	NoReadyReplica    Reason = "NoReadyReplica"    // a workload has no ready Pod
	PodCreationFailed Reason = "PodCreationFailed" // a controller's last attempt to create a Pod failed
	NoExternalAddress Reason = "NoExternalAddress" // a LoadBalancer Service has no address
	BGPSessionDown    Reason = "BGPSessionDown"    // a node has no BGP session with a router
	NotAnnounced      Reason = "NotAnnounced"      // a LoadBalancer address is not announced over BGP
	NotApplied        Reason = "NotApplied"        // a manifest or a chart is not applied yet
	ApplyFailed       Reason = "ApplyFailed"       // the last apply of a manifest or a chart failed
	NotProcessed      Reason = "NotProcessed"      // the scheduler or a controller leaves an object unprocessed
	NoSchedulableNode Reason = "NoSchedulableNode" // cordons and taints leave no node for new Pods
	PodStartFailed    Reason = "PodStartFailed"    // a node cannot create a Pod's sandbox or containers
	PodStuckCreating  Reason = "PodStuckCreating"  // a scheduled Pod has waited too long for its containers
	NodeLacksImage    Reason = "NodeLacksImage"    // one node cannot pull or unpack an image
	TokenRejected     Reason = "TokenRejected"     // the API rejects the ServiceAccount token of an add-on's Pod
	NamespaceStuck    Reason = "NamespaceStuck"    // a namespace is stuck in Terminating
)

// Admission control.
const (
	Denied             Reason = "Denied"             // a working webhook or policy denies a particular object
	OverQuota          Reason = "OverQuota"          // a ResourceQuota has no room for an object
	WebhookFailed      Reason = "WebhookFailed"      // the API server cannot call a webhook
	PolicyBroken       Reason = "PolicyBroken"       // an admission policy cannot be evaluated for any object
	DependencyMissing  Reason = "DependencyMissing"  // a Pod's ServiceAccount or PriorityClass does not exist
	WebhookUnavailable Reason = "WebhookUnavailable" // the Service of a webhook has no ready endpoint
	BlockedByWebhook   Reason = "BlockedByWebhook"   // a webhook blocks requests; the peers are the webhooks
)

// Nodes.
const (
	Regression        Reason = "Regression"        // something that worked on a host fails since a change
	Reverted          Reason = "Reverted"          // something on a host undid a change
	LoginFailed       Reason = "LoginFailed"       // a new SSH login fails
	NodeFull          Reason = "NodeFull"          // a node has no room for another Pod or process
	NodeUnregistered  Reason = "NodeUnregistered"  // the kubelet has not registered its node
	DiskPressure      Reason = "DiskPressure"      // a node has too little disk space or too few inodes
	MemoryPressure    Reason = "MemoryPressure"    // a node has too little memory
	PIDPressure       Reason = "PIDPressure"       // a node has too few process IDs
	NodeSilent        Reason = "NodeSilent"        // a kubelet has stopped reporting
	NodeCordoned      Reason = "NodeCordoned"      // a node is cordoned
	NodeUninitialized Reason = "NodeUninitialized" // the cloud controller manager has not initialized a node
	NodeUnlisted      Reason = "NodeUnlisted"      // the cluster file has no host with the node's name
	NotInstalled      Reason = "NotInstalled"      // the user has yet to install a network plugin or cloud controller
	NeedsNewNode      Reason = "NeedsNewNode"      // a setting needs a new Node object
	NeedsNewPods      Reason = "NeedsNewPods"      // Pods have a setting's old value
	NeedsReboot       Reason = "NeedsReboot"       // a setting or an OS update needs a reboot
	RebootUnfinished  Reason = "RebootUnfinished"  // a rolling reboot has not finished
	TooFewWorkers     Reason = "TooFewWorkers"     // Pods are pending for lack of CPU or memory
	WorkerIdle        Reason = "WorkerIdle"        // the cluster could do without a worker
)

// The network.
const (
	AddressDeleted       Reason = "AddressDeleted"       // an address that Kubewright added to a host was deleted
	RulesFlushed         Reason = "RulesFlushed"         // Kubewright's nftables rules were flushed
	NodesFiltered        Reason = "NodesFiltered"        // the VXLAN filter drops the packets of other nodes
	NftCrashes           Reason = "NftCrashes"           // a host's rules crash the nft of kube-proxy and flannel
	ServicesUnreachable  Reason = "ServicesUnreachable"  // Services do not work on a node
	PodsUnreachable      Reason = "PodsUnreachable"      // the Pods on the peer node do not respond
	ClusterIPUnreachable Reason = "ClusterIPUnreachable" // Pods do not reach the Service of the API or of DNS
	DNSCacheDown         Reason = "DNSCacheDown"         // a node's DNS cache does not respond to Pods
	KubeletUnreachable   Reason = "KubeletUnreachable"   // the API servers on the peers cannot reach a kubelet
	UpstreamDNSDown      Reason = "UpstreamDNSDown"      // a server in addons.coreDNS.upstream does not respond
	ClusterDNSDown       Reason = "ClusterDNSDown"       // the cluster DNS does not respond to Pods
	NoPodRoute           Reason = "NoPodRoute"           // there is no route to the Pods on another node
	RouteDiverted        Reason = "RouteDiverted"        // a routing rule sends Pod traffic to another table
	NoServiceRoute       Reason = "NoServiceRoute"       // a host has no route to the Service CIDR
	FlannelRoutesMissing Reason = "FlannelRoutesMissing" // flannel's direct routes were removed
	PacketsLost          Reason = "PacketsLost"          // packets from Pods do not arrive
	PacketsRejected      Reason = "PacketsRejected"      // a firewall rejects packets to Pods
	FirewallRule         Reason = "FirewallRule"         // a firewall rule or policy blocks Pod traffic
	BlockedByPolicy      Reason = "BlockedByPolicy"      // a NetworkPolicy blocks queries to the cluster DNS
	ForwardingOff        Reason = "ForwardingOff"        // IP forwarding is off on a node
	BridgeBypassed       Reason = "BridgeBypassed"       // bridged traffic bypasses the rules of Services
	PodsDetached         Reason = "PodsDetached"         // Pods are disconnected from their bridge
	LeasesLeaked         Reason = "LeasesLeaked"         // sandboxes that do not exist hold Pod addresses
	LeasesLost           Reason = "LeasesLost"           // running Pods have lost their address leases
	DuplicatePodAddress  Reason = "DuplicatePodAddress"  // several Pods have the same IP address
	NetworkOverlap       Reason = "NetworkOverlap"       // a host's network overlaps the Pod or Service CIDR
	PodNetworkPublic     Reason = "PodNetworkPublic"     // a new node would accept Pod traffic on a public address
	Unencrypted          Reason = "Unencrypted"          // Pod traffic between nodes is not, or no longer, encrypted
	PolicyUnenforced     Reason = "PolicyUnenforced"     // NetworkPolicies are not enforced, or not on every node
	DormantPolicies      Reason = "DormantPolicies"      // NetworkPolicies exist that have not been enforced so far
	PolicyRulesLeft      Reason = "PolicyRulesLeft"      // a node keeps policy rules after enforcement is turned off
)

// The control plane.
const (
	NoCluster          Reason = "NoCluster"          // the hosts have no cluster yet
	ControlPlaneLost   Reason = "ControlPlaneLost"   // other hosts survive, but the control plane hosts are fresh
	APIUnavailable     Reason = "APIUnavailable"     // no API server is ready
	APIServiceDown     Reason = "APIServiceDown"     // an aggregated API is not available
	NoLeader           Reason = "NoLeader"           // no controller manager or no scheduler leads
	ElectionBlocked    Reason = "ElectionBlocked"    // a leader Lease cannot be acquired
	NoQuorum           Reason = "NoQuorum"           // an etcd cluster or member has no quorum
	QuorumUnknown      Reason = "QuorumUnknown"      // too few etcd members could be queried
	DatabaseNearlyFull Reason = "DatabaseNearlyFull" // the etcd database is close to its quota
	EtcdAlarm          Reason = "EtcdAlarm"          // etcd has raised an alarm other than NOSPACE
	StaleEtcdData      Reason = "StaleEtcdData"      // an etcd member has data that the cluster cannot use
	VIPUnassigned      Reason = "VIPUnassigned"      // no host holds the virtual IP
	VIPDuplicated      Reason = "VIPDuplicated"      // several hosts hold the virtual IP
	UpgradeUnfinished  Reason = "UpgradeUnfinished"  // components run or emulate different versions
	VersionSkew        Reason = "VersionSkew"        // a kubelet is too old or too new for the API servers
	EndOfLife          Reason = "EndOfLife"          // the Kubernetes version has less than 90 days of fixes left
	Deprecated         Reason = "Deprecated"         // the cluster uses a feature that Kubernetes is going to remove
	SlowSyncs          Reason = "SlowSyncs"          // an etcd member has logged slow disk writes
)

// Certificates and backups.
const (
	KeyExposed          Reason = "KeyExposed"          // a private key in files is world-readable, and has no mode
	CertificateExpiring Reason = "CertificateExpiring" // a certificate expires soon
	CSRPending          Reason = "CSRPending"          // a kubelet's certificate signing request is not approved
	RotationWaiting     Reason = "RotationWaiting"     // a key rotation is waiting for the user
	BackupCopyFailed    Reason = "BackupCopyFailed"    // backups would not outlive the control plane nodes
	BackupOverdue       Reason = "BackupOverdue"       // a backup or a restore test is overdue
	BackupStoreFailed   Reason = "BackupStoreFailed"   // a backup store rejects requests
	BackupUnreadable    Reason = "BackupUnreadable"    // a host cannot read its backups, or their settings or results
	HeartbeatFailed     Reason = "HeartbeatFailed"     // the request to backup.heartbeatURL failed
	EtcdInconsistent    Reason = "EtcdInconsistent"    // a backup found that etcd members have different data
	RestoreUnfinished   Reason = "RestoreUnfinished"   // a restore was interrupted
)

// The cluster's own registry.
const (
	RegistryUndecided Reason = "RegistryUndecided" // the cluster file does not state who may use an existing registry
)

// What Kubewright installed.
const (
	InstallationDamaged Reason = "InstallationDamaged" // something on a host that Pods need is missing or was changed
	SettingOverridden   Reason = "SettingOverridden"   // another program's drop-in overrides a runtime setting
	AddonMisplaced      Reason = "AddonMisplaced"      // an edit keeps a DaemonSet of Kubewright off some nodes
	ScaledToZero        Reason = "ScaledToZero"        // a Deployment of Kubewright was scaled to 0 replicas
)

// Hosts.
const (
	HostUnreachable  Reason = "HostUnreachable"  // a host cannot be reached over SSH
	OnlySSHFails     Reason = "OnlySSHFails"     // an unreachable host is alive: its kubelet renews its Lease
	StateUnknown     Reason = "StateUnknown"     // the hosts that know the cluster's state are unreachable
	Undersized       Reason = "Undersized"       // a host has less CPU, memory or disk than recommended
	DiskNotMounted   Reason = "DiskNotMounted"   // the disk of etcd, the runtime or the kubelet is not mounted
	StoreNotMounted  Reason = "StoreNotMounted"  // the disk of the backups or the registry is not mounted
	PathMissing      Reason = "PathMissing"      // a path that Pods need is missing or a dangling link
	SlowDisk         Reason = "SlowDisk"         // a disk is too slow for etcd
	OutOfMemory      Reason = "OutOfMemory"      // the kernel has killed processes for lack of memory
	KernelStalled    Reason = "KernelStalled"    // the kernel reports hung tasks or stalled CPUs
	KernelDrifted    Reason = "KernelDrifted"    // a kernel module or parameter is not in its desired state
	KernelOverridden Reason = "KernelOverridden" // a file undoes a kernel parameter or disables a module
	Drifted          Reason = "Drifted"          // a resource differs from the cluster file
	DamagedRecord    Reason = "DamagedRecord"    // a file in which Kubewright records state is damaged
	NewerRecord      Reason = "NewerRecord"      // a later release of Kubewright wrote a file that records state
	NoTimeSync       Reason = "NoTimeSync"       // a clock is right, but not synchronized
	NoNameServers    Reason = "NoNameServers"    // a host has no name server
	DuplicateAddress Reason = "DuplicateAddress" // another machine uses a host's address or the virtual IP
	NoHostRoute      Reason = "NoHostRoute"      // there is no route to another host
	PortUnreachable  Reason = "PortUnreachable"  // a host cannot reach a required port on another host
	MTUMismatch      Reason = "MTUMismatch"      // the path MTU is smaller than the configured MTU
	PingUnanswered   Reason = "PingUnanswered"   // the path MTU is unknown, because pings get no reply
	ProxyUndecided   Reason = "ProxyUndecided"   // a service keeps a proxy that it inherits from systemd
	NoBundle         Reason = "NoBundle"         // the store has no usable bundle for a host's platform
)

// Other findings of a plan.
const (
	VersionMismatch Reason = "VersionMismatch" // a bundle disagrees with versions in the cluster file

	Blocked  Reason = "Blocked"  // a change is refused or impossible
	Risky    Reason = "Risky"    // a change may cause a loss or an outage
	Advisory Reason = "Advisory" // a remark that does not stop the plan

	InvalidPatch Reason = "InvalidPatch" // an entry of patches has no target, or its result is not allowed
	ManualChange Reason = "ManualChange" // the plan overwrites a manual edit, or another program's value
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
