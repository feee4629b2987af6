// Package backup is what a backup of a cluster is: etcd's state, and the keys without which that is worthless, in one
// encrypted file; how one is taken, where it is kept and how long, and how it is tested. It runs on control planes,
// started by systemd or by who asks for it, and where backups are read. It knows nothing of steps, or of how hosts are
// reached.
package backup

import (
	"cmp"
	"regexp"
	"slices"
	"time"
)

// Format is that of backups and of what is written beside them. Later releases read all earlier ones.
const Format = 1

// Info is what is known of a backup without opening it. It holds no secrets.
type Info struct {
	Format int `json:"format"`
	// Name is unique: "prod-20261220T130000Z-m1".
	Name string `json:"name"`
	// Cluster is what users call the cluster, and ClusterID its random name.
	Cluster   string `json:"cluster"`
	ClusterID string `json:"clusterID"`
	// Time is when it was begun, and Host who took it.
	Time time.Time `json:"time"`
	Host string    `json:"host"`
	// Manual says that a person asked for it.
	Manual bool `json:"manual,omitempty"`
	// Kubernetes and Etcd are the versions of the cluster: "v1.37.1", "3.7.3".
	Kubernetes string `json:"kubernetes"`
	Etcd       string `json:"etcd"`
	// Revision of etcd, and State, the size of its snapshot in bytes.
	Revision int64 `json:"revision"`
	State    int64 `json:"state"`
	// Services are the Service CIDRs, with commas between, and Keys where control planes have keys.
	Services string `json:"services,omitempty"`
	Keys     Keys   `json:"keys"`
	// Marker is what a Secret held that was written just before, in the namespace kube-system: who reads it there has
	// the backup's state. Empty if the API did not answer.
	Marker string `json:"marker,omitempty"`
	// Recipients are the public keys of those who can open it.
	Recipients []string `json:"recipients"`
	// Size in bytes and digest ("sha256:…") of the file. They are not known within it.
	Size   int64  `json:"size,omitempty"`
	Digest string `json:"digest,omitempty"`
	// Test is how the last test of it ended; nil if there was none.
	Test *Test `json:"test,omitempty"`
	// Signer is the key that signed the backup; empty if it is unsigned. Signature covers all other fields, and is
	// present only in the metadata file. Trust.Verify checks both.
	Signer    Signer `json:"signer,omitempty"`
	Signature []byte `json:"signature,omitempty"`
}

// Keys are the paths of files of control planes that hold keys.
type Keys struct {
	// Directory has those of CAs, by their names.
	Directory            string `json:"directory"`
	ServiceAccount       string `json:"serviceAccount"`
	ServiceAccountPublic string `json:"serviceAccountPublic"`
	Encryption           string `json:"encryption"`
}

// Test is how a test of a backup ended.
type Test struct {
	Time time.Time `json:"time"`
	Host string    `json:"host"`
	// Objects is how many an API server found that was started from it.
	Objects int `json:"objects,omitempty"`
	// Failed is why it is invalid; empty if it is good.
	Failed string `json:"failed,omitempty"`
}

// Good says that it was tested, and can be restored.
func (i Info) Good() bool { return i.Test != nil && i.Test.Failed == "" }

// nameOf a backup.
func nameOf(cluster, host string, at time.Time) string {
	return cluster + "-" + at.UTC().Format("20060102T150405Z") + "-" + host
}

// nameForm matches the results of nameOf.
var nameForm = regexp.MustCompile(`^\w[\w.-]*-[0-9]{8}T[0-9]{6}Z-\w[\w.-]*$`)

// validName reports whether name is a possible name of a backup. Names become paths and object keys, so every name
// that is read from a store or from an archive must pass this check.
func validName(name string) bool { return nameForm.MatchString(name) }

// Newer compares backups, the newer one first: by etcd's revision, which only goes up, restores included. Clocks go
// back.
func Newer(a, b Info) int {
	return cmp.Or(cmp.Compare(b.Revision, a.Revision), b.Time.Compare(a.Time), cmp.Compare(a.Name, b.Name))
}

// Newest sorts backups, the newest first.
func Newest(all []Info) []Info { return slices.SortedFunc(slices.Values(all), Newer) }
