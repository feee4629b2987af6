package facts

import (
	"maps"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// Kubernetes describes the state of the Kubernetes components on a host: what is installed, which keys and data must
// never be created a second time, and what is healthy.
type Kubernetes struct {
	// CAs holds the CAs in /etc/kubernetes/pki by name: "ca", "etcd/ca", "front-proxy-ca".
	CAs map[string]CA `json:"authorities,omitempty"`
	// Shared holds the digests ("sha256:…") of the files that control plane nodes share, by path, such as
	// "/etc/kubernetes/pki/sa.key".
	Shared map[string]string `json:"shared,omitempty"`
	// Keys is the public part of the host's key record.
	Keys rotation.State `json:"keys,omitzero"`
	// Etcd and Events describe the host's members of the main etcd cluster and of the one for events.
	Etcd   Etcd `json:"etcd"`
	Events Etcd `json:"events,omitzero"`
	// Backups reports whether the host has the settings for taking backups.
	Backups bool `json:"backups,omitempty"`
	// BackupRecipients is a control plane node's record of the default recipients of backups.
	BackupRecipients BackupRecipients `json:"backupRecipients,omitzero"`
	// BackupCopies is nil unless the host has a directory for copies of backups.
	BackupCopies *BackupCopies `json:"backupCopies,omitempty"`
	// EventsFormed is like Formed, for the events etcd cluster (see EventsFormedFile).
	EventsFormed bool `json:"eventsFormed,omitempty"`
	// Formed reports whether the host has a record that the etcd cluster was bootstrapped (see FormedFile). No member
	// may then bootstrap from an empty data directory. It is also true if External is set.
	Formed bool `json:"formed,omitempty"`
	// External is the hexadecimal ID of the external etcd cluster that the host has on record (see ExternalFile), or
	// empty.
	External string `json:"external,omitempty"`
	// ExternalDamaged reports whether ExternalFile exists, but holds no ID.
	ExternalDamaged bool `json:"externalDamaged,omitempty"`
	// Restoring describes the unfinished restore that the host takes part in, or is nil. Its fields are empty if
	// RestoringFile is damaged.
	Restoring *Restoring `json:"restoring,omitempty"`
	// Adoption is the host's stage in an unfinished adoption.
	Adoption AdoptionStage `json:"adoption,omitempty"`
	// ForeignRuntime names the container runtime of a node on which Kubewright has not set one up. ForeignMinor is its
	// minor version, such as "1.7", or empty if it does not respond.
	ForeignRuntime string `json:"foreignRuntime,omitempty"`
	ForeignMinor   string `json:"foreignMinor,omitempty"`
	// Manifests maps the file name of each static Pod manifest to its image, for example {"etcd.yaml":
	// "registry.k8s.io/etcd:3.7.3"}.
	Manifests map[string]string `json:"manifests,omitempty"`
	// Settings holds the component flags that are fixed at cluster creation, by the keys defined below. Flags that are
	// not set are omitted.
	Settings map[string]string `json:"settings,omitempty"`
	// Runtime is the name of the container runtime that the kubelet uses, or empty.
	Runtime string `json:"runtime,omitempty"`
	// RuntimeDown reports whether the container runtime does not answer.
	RuntimeDown bool `json:"runtimeDown,omitempty"`
	// Store describes faults in the container runtime's store.
	Store RuntimeStore `json:"store,omitzero"`
	// CollectedImages lists the images of manifests and charts that Kubewright has loaded.
	CollectedImages []string `json:"collectedImages,omitempty"`
	// EarlierCNI lists the files in CNIDir on a host where Kubewright has not set up a runtime. They are left over from
	// another cluster.
	EarlierCNI []string `json:"earlierCNI,omitempty"`
	// RuntimeRoot is the image directory of the runtime that Kubewright set up, or empty.
	RuntimeRoot string `json:"runtimeRoot,omitempty"`
	// HandlersInUse lists the runtime handlers that running Pods use, except those that every runtime has.
	HandlersInUse []string `json:"handlersInUse,omitempty"`
	// IdleHandlers lists the runtime's other handlers, with the same exception.
	IdleHandlers []string `json:"idleHandlers,omitempty"`
	// AddedHandlers lists the handlers that other programs have added to the runtime's configuration. It is set only if
	// HandlersInUse or IdleHandlers is.
	AddedHandlers []string `json:"addedHandlers,omitempty"`
	// KubeletRoot is the root directory of the kubelet that Kubewright started. It is empty if that is unknown.
	KubeletRoot string `json:"kubeletRoot,omitempty"`
	// Joined reports whether the kubelet has its own unexpired credentials.
	Joined bool `json:"joined,omitempty"`
	// KubeletVersion is the version of the kubelet that was last started, such as "v1.37.1", or empty if it is unknown
	// (see KubeletVersionFile).
	KubeletVersion string `json:"kubeletVersion,omitempty"`
	// DefaultIPTables reports whether the host has iptables on record as kube-proxy's default mode (see
	// DefaultIPTablesFile).
	DefaultIPTables bool `json:"defaultIPTables,omitempty"`
	// Flannel reports whether flannel has announced the node since the host booted (see FlannelSubnetFile).
	Flannel bool `json:"flannel,omitempty"`
	// Calico is the host's Calico record, or nil if Kubewright has not installed Calico.
	Calico *Calico `json:"calico,omitempty"`
	// EnforcesPolicies reports whether the host has PoliciesEnforcedFile, and PolicyRules whether it has PolicyDir.
	EnforcesPolicies bool `json:"enforcesPolicies,omitempty"`
	PolicyRules      bool `json:"policyRules,omitempty"`
	// Kubelet reports whether the kubelet's health check passes.
	Kubelet bool `json:"kubelet,omitempty"`
	// Checkpoints describes the kubelet's checkpoints.
	Checkpoints Checkpoints `json:"checkpoints,omitzero"`
	// Unchanged is the time since the API server's manifest last changed, or 0 if there is no manifest.
	Unchanged time.Duration `json:"unchanged,omitempty"`
	// API reports whether the host's API server is ready.
	API bool `json:"api,omitempty"`
}

// Restoring describes a restore of the cluster that has started but not finished.
type Restoring struct {
	ID string `json:"id"`
	// Backup is the backup's name, and Digest is the digest of its file.
	Backup string `json:"backup"`
	Digest string `json:"digest"`
	// Bump is the amount by which the restore raises etcd's revision. It is the same on all members.
	Bump int64 `json:"bump"`
}

// KeysAnnotation records which keys a Pod was started with. It is set only after a key rotation.
const KeysAnnotation = "kubewright.dev/keys"

// KubeletVersionFile records the version of the host's kubelet.
const KubeletVersionFile = "/var/lib/kubewright/kubelet-version"

// DefaultIPTablesFile exists on the hosts of a cluster whose kube-proxy has iptables as its default mode.
const DefaultIPTablesFile = "/var/lib/kubewright/kube-proxy-iptables"

// RestoringFile records an unfinished restore, as the JSON form of Restoring.
const RestoringFile = "/var/lib/kubewright/restoring.json"

// The names of the etcd clusters. They are also the names of the static Pods, without the node name suffix.
const (
	MainEtcd   = "etcd"
	EventsEtcd = "etcd-events"
)

// FormedFile and EventsFormedFile record that an etcd cluster was bootstrapped. ExternalFile records which external
// etcd cluster the API server used when it became ready, in a line that starts with ExternalCluster.
const (
	ExternalFile     = "/var/lib/kubewright/etcd-external"
	ExternalCluster  = "cluster: "
	FormedFile       = "/var/lib/kubewright/etcd-formed"
	EventsFormedFile = "/var/lib/kubewright/etcd-events-formed"
)

// EtcdOf returns the state of the host's member of the named etcd cluster.
func (k Kubernetes) EtcdOf(name string) Etcd {
	if name == EventsEtcd {
		return k.Events
	}
	return k.Etcd
}

// RecordsExternalEtcd reports whether the host has a record, intact or not, that the cluster uses an external etcd.
func (k Kubernetes) RecordsExternalEtcd() bool { return k.External != "" || k.ExternalDamaged }

// FormedOf reports whether the host has a record that the named etcd cluster was bootstrapped.
func (k Kubernetes) FormedOf(name string) bool {
	if name == EventsEtcd {
		return k.EventsFormed
	}
	return k.Formed
}

// CA is a CA stored on a host.
type CA struct {
	// Certificate is in PEM form.
	Certificate string `json:"certificate"`
	// Key reports whether the private key is on the host too.
	Key bool `json:"key,omitempty"`
}

// Etcd describes a host's etcd member and its data.
type Etcd struct {
	// Data reports whether the data directory holds member data. That is the directory in the manifest, or
	// /var/lib/etcd if there is no manifest.
	Data bool `json:"data,omitempty"`
	// Log reports whether the data includes a write-ahead log. A member that failed on its first start leaves data
	// without one.
	Log bool `json:"log,omitempty"`
	// DataMember and DataCluster are the hexadecimal IDs in the log, which are known even if etcd does not start. They
	// are empty if the log cannot be read.
	DataMember  string `json:"dataMember,omitempty"`
	DataCluster string `json:"dataCluster,omitempty"`
	// RolledBack reports that etcd crashed because the log lacks entries that the member once acknowledged, and that
	// the log has not changed since.
	RolledBack bool `json:"rolledBack,omitempty"`
	// Restored is the ID of the restore that created the data, or empty.
	Restored string `json:"restored,omitempty"`
	// DataDir, ClientURL and PeerURL are the data directory and the advertised URLs in the manifest. They are empty if
	// there is no manifest.
	DataDir   string `json:"dataDir,omitempty"`
	ClientURL string `json:"clientURL,omitempty"`
	PeerURL   string `json:"peerURL,omitempty"`
	// InitialCluster and InitialClusterState are the flags of the same names in the manifest. They are empty if there
	// is no manifest.
	InitialCluster      string `json:"initialCluster,omitempty"`
	InitialClusterState string `json:"initialClusterState,omitempty"`
	// Forced reports whether the manifest has --force-new-cluster, which only an unfinished recovery leaves there.
	Forced bool `json:"forced,omitempty"`
	// ID is the member's hexadecimal ID. It is empty if the member does not answer or has no manifest. The following
	// fields hold what the member reports.
	ID string `json:"id,omitempty"`
	// Leader is the ID of the leader as this member sees it, or empty if there is none.
	Leader string `json:"leader,omitempty"`
	// Learner reports whether the member is a learner, which does not vote yet.
	Learner bool `json:"learner,omitempty"`
	// Members is the member list as this member sees it, which may be stale without quorum. It is empty for a learner,
	// which rejects the request.
	Members []EtcdMember `json:"members,omitempty"`
	// Quorum reports whether the member answered a request that requires quorum. It is always false for a learner.
	Quorum bool `json:"quorum,omitempty"`
	// Alarms lists the active alarms of all members, such as "NOSPACE" or "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
	// Unhealthy explains why the member has no quorum or does not answer. It is empty for a healthy member, for a
	// learner that answers, and if there is no manifest.
	Unhealthy string `json:"unwell,omitempty"`
}

// EtcdMember is an entry in etcd's member list.
type EtcdMember struct {
	ID string `json:"id"`
	// Name is empty until the member has started once.
	Name    string `json:"name,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// PeerURLs lists the URLs at which other members reach this one.
	PeerURLs []string `json:"peerURLs,omitempty"`
	// ClientURLs is empty until the member has started once.
	ClientURLs []string `json:"clientURLs,omitempty"`
}

// The keys of Kubernetes.Settings. Values that are lists are separated by commas.
const (
	ServiceRanges = "service ranges" // the API server's Service CIDRs
	PodRanges     = "pod ranges"     // the controller manager's Pod CIDRs
	Controllers   = "controllers"    // the controllers that the controller manager turns on or off
	TokenIssuer   = "token issuer"   // the API server's issuers; it signs as the first
	Encryption    = "encryption"     // the path of the API server's encryption configuration
	EtcdServers   = "etcd servers"   // the API server's etcd endpoints
	EtcdPrefix    = "etcd prefix"    // the API server's prefix for all keys in etcd
	EtcdOverrides = "etcd overrides" // the resources that the API server stores in another etcd
	EtcdKeys      = "etcd keys"      // the KeysAnnotation of the main etcd member
	GoawayChance  = "goaway chance"  // how often the API server asks a client to reconnect
	// Emulated is the minor version that the API server emulates, such as "1.36", if it differs from its own.
	Emulated = "emulated version"
	Endpoint = "endpoint" // the server in admin.conf, such as "https://api.prod.internal:6443"

	// EncryptionProvider is the provider that encrypts new data, such as "secretbox". It is empty if the encryption
	// configuration is invalid. EncryptedResources lists the resources that it encrypts.
	EncryptionProvider = "encryption provider"
	EncryptedResources = "encrypted resources"
)

// unknownImage replaces the image names that an untrusted host reports for its static Pods, so that their versions
// cannot influence an upgrade.
const unknownImage = "unknown"

// Untrusted filters the facts of an untrusted host. It keeps what the host has on its disk, so that leftovers of a
// former role, such as CA keys, are removed from it. It also keeps the evidence that a cluster exists (CA certificates,
// bootstrap markers), which can only block a plan.
func (k Kubernetes) Untrusted() Kubernetes {
	onDisk := func(e Etcd) Etcd {
		return Etcd{Data: e.Data, Log: e.Log, DataDir: e.DataDir, Restored: e.Restored}
	}
	k.Etcd = onDisk(k.Etcd)
	k.Events = onDisk(k.Events)

	// Formed is also true for an external etcd, whose ID in External is cleared below. On its own, Formed would then
	// claim that Kubewright has bootstrapped the etcd cluster.
	k.Formed = k.Formed && !k.RecordsExternalEtcd()

	// Drop the facts that describe the whole cluster rather than this host, because the host could falsify them.
	k.Shared = nil
	k.BackupRecipients = BackupRecipients{}
	k.Keys = rotation.State{}
	k.Settings = nil
	k.External = ""
	k.ExternalDamaged = false
	k.Restoring = nil

	// Keep the names of the static Pod manifests, but hide their images, whose versions could influence an upgrade.
	k.Manifests = maps.Clone(k.Manifests)
	for name := range k.Manifests {
		k.Manifests[name] = unknownImage
	}
	return k
}
