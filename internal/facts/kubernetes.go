package facts

import (
	"time"

	"github.com/kubewright/kubewright/internal/rotation"
)

// Kubernetes is what a machine has of a cluster: what shall be there once, what must never be made twice, and what
// answers.
type Kubernetes struct {
	// CAs that lie below /etc/kubernetes/pki, by name: "ca", "etcd/ca", "front-proxy-ca".
	CAs map[string]CA `json:"authorities,omitempty"`
	// Shared are digests ("sha256:…") of files that control planes share, by path: "/etc/kubernetes/pki/sa.key".
	Shared map[string]string `json:"shared,omitempty"`
	// Keys is the public part of its record of keys.
	Keys rotation.State `json:"keys,omitzero"`
	// Etcd is what it has of etcd, and Events what it has of the one for events.
	Etcd   Etcd `json:"etcd"`
	Events Etcd `json:"events,omitzero"`
	// EventsFormed is Formed of that one (EventsFormedFile).
	EventsFormed bool `json:"eventsFormed,omitempty"`
	// Formed says that it remembers the etcd cluster to have been bootstrapped (FormedFile): no member may bootstrap
	// from an empty data directory any more. Or see External.
	Formed bool `json:"formed,omitempty"`
	// External is the cluster of etcd of the user's, by its ID in hexadecimal form, that it remembers the cluster to
	// use (ExternalFile); Formed is true then, too. Empty if there is none.
	External string `json:"external,omitempty"`
	// Restoring is the restore that it takes part in, by its ID and the name of the backup; nil if there is none.
	Restoring *Restoring `json:"restoring,omitempty"`
	// Manifests are the static Pods that it shall run, by file name, with their images: {"etcd.yaml":
	// "registry.k8s.io/etcd:3.7.3"}.
	Manifests map[string]string `json:"manifests,omitempty"`
	// Settings are the flags of its components that are fixed at cluster creation, by the names below; those that have
	// none are left out.
	Settings map[string]string `json:"settings,omitempty"`
	// Runtime is the name of the container runtime that its kubelet uses; empty if there is none.
	Runtime string `json:"runtime,omitempty"`
	// RuntimeDown says that it does not answer.
	RuntimeDown bool `json:"runtimeDown,omitempty"`
	// EarlierCNI are the paths in CNIDir of a machine without a runtime of Kubewright's: another cluster left them.
	EarlierCNI []string `json:"earlierCNI,omitempty"`
	// RuntimeRoot is where the runtime that Kubewright set up has its images; empty if there is none.
	RuntimeRoot string `json:"runtimeRoot,omitempty"`
	// Joined says that its kubelet has credentials of its own that have not expired.
	Joined bool `json:"joined,omitempty"`
	// KubeletVersion is that of the kubelet that was started last ("v1.37.1"); empty if it does not remember
	// (KubeletVersionFile).
	KubeletVersion string `json:"kubeletVersion,omitempty"`
	// DefaultIPTables says that it remembers iptables as the default mode of kube-proxy (DefaultIPTablesFile).
	DefaultIPTables bool `json:"defaultIPTables,omitempty"`
	// Calico is what it remembers of Calico; nil if it has none of ours.
	Calico *Calico `json:"calico,omitempty"`
	// Kubelet says that its kubelet says that it is healthy.
	Kubelet bool `json:"kubelet,omitempty"`
	// Checkpoints are those of its kubelet.
	Checkpoints Checkpoints `json:"checkpoints,omitzero"`
	// Unchanged is for how long its API server is to be as it is; 0 if it has none.
	Unchanged time.Duration `json:"unchanged,omitempty"`
	// API says that an API server on it says that it is ready.
	API bool `json:"api,omitempty"`
}

// Restoring is a restore of the cluster that began and did not come to its end.
type Restoring struct {
	ID string `json:"id"`
	// Backup is its name, and Digest that of its file.
	Backup string `json:"backup"`
	Digest string `json:"digest"`
	// Bump is by how much it raises etcd's revision, on all members alike.
	Bump int64 `json:"bump"`
}

// KeysAnnotation says by which keys a Pod was started, once they were rotated.
const KeysAnnotation = "kubewright.dev/keys"

// KubeletVersionFile is where a machine remembers of which version its kubelet is.
const KubeletVersionFile = "/var/lib/kubewright/kubelet-version"

// DefaultIPTablesFile exists on the hosts of a cluster whose kube-proxy has iptables as its default mode.
const DefaultIPTablesFile = "/var/lib/kubewright/kube-proxy-iptables"

// RestoringFile is where a machine remembers that: Restoring as JSON.
const RestoringFile = "/var/lib/kubewright/restoring.json"

// Names of the clusters of etcd, which are those of their Pods without the nodes'.
const (
	MainEtcd   = "etcd"
	EventsEtcd = "etcd-events"
)

// FormedFile and EventsFormedFile are where a machine remembers that an etcd cluster was bootstrapped, and ExternalFile
// is where it does which one of the user's the API used when it answered: in a line that begins with ExternalCluster.
const (
	ExternalFile     = "/var/lib/kubewright/etcd-external"
	ExternalCluster  = "cluster: "
	FormedFile       = "/var/lib/kubewright/etcd-formed"
	EventsFormedFile = "/var/lib/kubewright/etcd-events-formed"
)

// EtcdOf is what a machine has of a cluster of etcd, by its name.
func (k Kubernetes) EtcdOf(name string) Etcd {
	if name == EventsEtcd {
		return k.Events
	}
	return k.Etcd
}

// FormedOf says that it remembers one to have been bootstrapped.
func (k Kubernetes) FormedOf(name string) bool {
	if name == EventsEtcd {
		return k.EventsFormed
	}
	return k.Formed
}

// CA is one that lies on a machine.
type CA struct {
	// Certificate in PEM form.
	Certificate string `json:"certificate"`
	// Key says that its key lies there, too.
	Key bool `json:"key,omitempty"`
}

// Etcd is what a machine has of etcd.
type Etcd struct {
	// Data says that the directory that its manifest names, or /var/lib/etcd if there is none, holds a member's data.
	Data bool `json:"data,omitempty"`
	// Log says that what it holds is a member's: it has a write-ahead log. A member that could not begin leaves data
	// without one.
	Log bool `json:"log,omitempty"`
	// DataMember and DataCluster are the hexadecimal IDs in the log, which are known even if etcd does not start. They
	// are empty if the log cannot be read.
	DataMember  string `json:"dataMember,omitempty"`
	DataCluster string `json:"dataCluster,omitempty"`
	// RolledBack reports that etcd crashed because the log lacks entries that the member once acknowledged, and that
	// the log has not changed since.
	RolledBack bool `json:"rolledBack,omitempty"`
	// Restored is the ID of the restore that made its data; empty if none did.
	Restored string `json:"restored,omitempty"`
	// DataDir, ClientURL and PeerURL are where its manifest says that a member has its data, and that others find it;
	// empty if there is none.
	DataDir   string `json:"dataDir,omitempty"`
	ClientURL string `json:"clientURL,omitempty"`
	PeerURL   string `json:"peerURL,omitempty"`
	// InitialCluster and InitialClusterState are those flags in its manifest; empty if there is none.
	InitialCluster      string `json:"initialCluster,omitempty"`
	InitialClusterState string `json:"initialClusterState,omitempty"`
	// ID is that of its member, in hexadecimal form; what it says is below. Empty if it does not answer, or if there is
	// no manifest.
	ID string `json:"id,omitempty"`
	// Leader is the ID of the member that leads, as it knows; empty if none does.
	Leader string `json:"leader,omitempty"`
	// Learner says that it does not vote yet.
	Learner bool `json:"learner,omitempty"`
	// Members are all, as it knows them: without a quorum, that may be old. None of a learner, which refuses to say.
	Members []EtcdMember `json:"members,omitempty"`
	// Quorum says that it answers what only a member can that has a quorum with it. It is not said of a learner,
	// whatever the others have.
	Quorum bool `json:"quorum,omitempty"`
	// Alarms are those that it knows to be raised, of any member: "NOSPACE", "CORRUPT".
	Alarms []string `json:"alarms,omitempty"`
	// Unhealthy is why it does not answer that, or nothing at all; empty if it does, if it is a learner that answers,
	// or if there is no manifest.
	Unhealthy string `json:"unwell,omitempty"`
}

// EtcdMember is one as another knows it.
type EtcdMember struct {
	ID string `json:"id"`
	// Name is empty until it was started once.
	Name    string `json:"name,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	// PeerURLs are where others reach it.
	PeerURLs []string `json:"peerURLs,omitempty"`
	// ClientURLs is empty until the member has started once.
	ClientURLs []string `json:"clientURLs,omitempty"`
}

// Names of settings.
const (
	ServiceRanges = "service ranges" // of the API server, with commas between
	PodRanges     = "pod ranges"     // of the controller manager, likewise
	TokenIssuer   = "token issuer"   // of the API server, with commas between; it signs as the first
	Encryption    = "encryption"     // the file that says how the API server encrypts what it stores
	EtcdServers   = "etcd servers"   // of the API server, with commas between
	EtcdPrefix    = "etcd prefix"    // of the API server: what the names of all begin with that it stores
	EtcdOverrides = "etcd overrides" // of the API server: what it stores in another etcd
	EtcdKeys      = "etcd keys"      // KeysAnnotation of the member of the main etcd
	// Emulated is the minor version as which the API server behaves, where that is not its own: "1.36".
	Emulated = "emulated version"
	Endpoint = "endpoint" // the address that kubeconfigs of administrators have: "https://api.prod.internal:6443"

	// EncryptionProvider is what writes by the file of Encryption ("secretbox"), empty if no API server could start by
	// it, and EncryptedResources are those that it writes, with commas between.
	EncryptionProvider = "encryption provider"
	EncryptedResources = "encrypted resources"
)
