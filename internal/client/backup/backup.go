// Package backup takes, stores, expires and tests cluster backups. A backup is one encrypted file that contains an etcd
// snapshot and the keys without which the snapshot is unusable.
//
// The code runs on control plane nodes, started by a systemd timer or on demand, and on any machine that reads backups.
// It is independent of plan steps and of how hosts are reached.
package backup

import (
	"cmp"
	"regexp"
	"slices"
	"time"
)

// Format is the format version of backups and their metadata files. Later releases read all earlier formats.
const Format = 1

// Info is the metadata of a backup, which is readable without decrypting the backup. It contains no secrets.
type Info struct {
	Format int `json:"format"`
	// Name is unique: "prod-20261220T130000Z-m1".
	Name string `json:"name"`
	// Cluster is the user-facing name of the cluster, and ClusterID is its random identifier.
	Cluster   string `json:"cluster"`
	ClusterID string `json:"clusterID"`
	// Time is when the backup started, and Host is the host that took it.
	Time time.Time `json:"time"`
	Host string    `json:"host"`
	// Manual is true if a user requested the backup, and false if it was scheduled.
	Manual bool `json:"manual,omitempty"`
	// BeforeRemoval marks a manual backup that apply took before it removed something.
	BeforeRemoval bool `json:"beforeRemoval,omitempty"`
	// AfterApply marks a backup that an apply took when it ended.
	AfterApply bool `json:"afterApply,omitempty"`
	// Kubernetes and Etcd are the versions that the cluster was running: "v1.37.1", "3.7.3".
	Kubernetes string `json:"kubernetes"`
	Etcd       string `json:"etcd"`
	// Revision is the etcd revision, and State is the size of the etcd snapshot in bytes.
	Revision int64 `json:"revision"`
	State    int64 `json:"state"`
	// Services lists the Service CIDRs, separated by commas. Keys locates the key files on control plane nodes.
	Services string `json:"services,omitempty"`
	Keys     Keys   `json:"keys"`
	// Marker is the value that was written to a Secret in kube-system just before the snapshot. Reading it back proves
	// that a cluster has this backup's state. It is empty if the API server was unreachable.
	Marker string `json:"marker,omitempty"`
	// Recipients are the public keys that the backup is encrypted to.
	Recipients []string `json:"recipients"`
	// Size (in bytes) and Digest ("sha256:…") describe the backup file. They are empty in the copy of Info inside the
	// file.
	Size   int64  `json:"size,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Test is the result of the last restore test, or nil if the backup is untested.
	Test *Test `json:"test,omitempty"`
	// Signer is the key that signed the backup; empty if it is unsigned. Signature covers all other fields, and is
	// present only in the metadata file. Trust.Verify checks both.
	Signer    Signer `json:"signer,omitempty"`
	Signature []byte `json:"signature,omitempty"`
}

// Occasion is the reason for taking a backup.
type Occasion int

// Each occasion has its own retention.
const (
	Scheduled Occasion = iota
	Requested
	BeforeRemoval
	AfterApply
)

// Keys holds the paths of the key files on control plane nodes.
type Keys struct {
	// Directory contains the CA certificates and keys, named after their CAs.
	Directory            string `json:"directory"`
	ServiceAccount       string `json:"serviceAccount"`
	ServiceAccountPublic string `json:"serviceAccountPublic"`
	Encryption           string `json:"encryption"`
}

// Test is the result of a restore test.
type Test struct {
	Time time.Time `json:"time"`
	Host string    `json:"host"`
	// Objects is the number of objects that an API server started from the backup returned.
	Objects int `json:"objects,omitempty"`
	// Failed is the reason the test failed, or empty if it passed.
	Failed string `json:"failed,omitempty"`
}

// Good reports whether the backup has passed a restore test.
func (i Info) Good() bool { return i.Test != nil && i.Test.Failed == "" }

// Portable reports whether a key other than the cluster's own, which is the first recipient, can decrypt the backup.
func (i Info) Portable() bool { return len(i.Recipients) > 1 }

// backupName returns the name for a backup of cluster that host takes at the given time.
func backupName(cluster, host string, at time.Time) string {
	return cluster + "-" + at.UTC().Format("20060102T150405Z") + "-" + host
}

// namePattern matches the results of backupName.
var namePattern = regexp.MustCompile(`^\w[\w.-]*-[0-9]{8}T[0-9]{6}Z-\w[\w.-]*$`)

// validName reports whether name is a possible name of a backup. Names become paths and object keys, so every name
// that is read from a store or from an archive must pass this check.
func validName(name string) bool { return namePattern.MatchString(name) }

// Newer orders backups from newest to oldest. It compares etcd revisions first, because they always increase, even
// across restores, whereas clocks can jump back.
func Newer(a, b Info) int {
	return cmp.Or(cmp.Compare(b.Revision, a.Revision), b.Time.Compare(a.Time), cmp.Compare(a.Name, b.Name))
}

// Newest returns the backups sorted from newest to oldest.
func Newest(all []Info) []Info { return slices.SortedFunc(slices.Values(all), Newer) }
