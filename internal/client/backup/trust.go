package backup

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// Trust decides which backups come from a cluster. Encryption does not prove the origin, because the public keys that a
// backup is encrypted to are listed in its metadata.
type Trust struct {
	// Signers are the cluster's signers. They come from control plane nodes or the user's key file, never from a store.
	// If there are none, the origin of a backup cannot be verified.
	Signers []Signer
	// Signing is true once the cluster signs its backups. An unsigned backup is then used only when a user names it.
	Signing bool
	// Retired are the signers that were replaced after a theft. Their backups are accepted only if Old lists them.
	Retired []Signer
	Old     []OldBackup
}

// Merge returns the combination of t and other. A signer that either has retired is retired in the result, because the
// other may be an outdated key file, or a host that the rotation has not reached yet.
func (t Trust) Merge(other Trust) Trust {
	merged := Trust{Signers: union(t.Signers, other.Signers), Signing: t.Signing || other.Signing,
		Retired: union(t.Retired, other.Retired), Old: union(t.Old, other.Old)}
	merged.Signers = slices.DeleteFunc(merged.Signers, merged.isRetired)
	return merged
}

// union returns the distinct elements of a and b, in their order.
func union[T comparable](a, b []T) (list []T) {
	seen := map[T]bool{}
	for _, v := range slices.Concat(a, b) {
		if !seen[v] {
			seen[v] = true
			list = append(list, v)
		}
	}
	return list
}

func (t Trust) isRetired(s Signer) bool { return slices.Contains(t.Retired, s) }

// Knows reports whether s is a current or a retired signer.
func (t Trust) Knows(s Signer) bool { return slices.Contains(t.Signers, s) || t.isRetired(s) }

// Verdict is the result of verifying the metadata of a backup.
type Verdict string

const (
	// Verified metadata is signed by a trusted signer.
	Verified Verdict = "verified"
	// Retired metadata is signed by a retired signer, and describes a file that existed at the rotation. A thief can
	// still have changed its time, revision and test result.
	Retired Verdict = "retired"
	// Unverified metadata is signed, but no trusted signer is known to compare with.
	Unverified Verdict = "unverified"
	// Unsigned metadata was written before the cluster signed its backups, or by anyone with access to the store.
	Unsigned Verdict = "unsigned"
	// Invalid metadata was altered, is signed by another key, or was signed by a retired key after the rotation.
	Invalid Verdict = "invalid"
)

// Verify checks the signature of a backup's metadata.
func (t Trust) Verify(i Info) Verdict {
	if i.Signer == "" && len(i.Signature) == 0 {
		return Unsigned
	}

	message, err := i.signedBytes()
	switch {
	case err != nil || !i.Signer.verifies(forMetadata, message, i.Signature):
		return Invalid
	case t.isRetired(i.Signer) && slices.Contains(t.Old, OldBackup{Name: i.Name, Digest: i.Digest, Signer: i.Signer}):
		return Retired
	case t.isRetired(i.Signer):
		return Invalid
	case len(t.Signers) == 0:
		return Unverified
	case slices.Contains(t.Signers, i.Signer):
		return Verified
	}
	return Invalid // correctly signed, but by an untrusted key
}

// Selectable reports whether a timer or "newest" may choose a backup with this verdict.
func (t Trust) Selectable(v Verdict) bool { return v != Invalid && (v != Unsigned || !t.Signing) }

// InvalidSignature returns the error for a backup whose metadata is Invalid.
func InvalidSignature(name string) error {
	return fmt.Errorf("backup %s rejected: its metadata has no valid signature from this cluster. Choose a "+
		"verified backup from \"kubewright backup list\", and check who can write to the store", name)
}

// Check returns an error if an opened backup is incomplete or does not come from a trusted cluster. It must pass before
// any content is used. A warning is returned for a backup that is accepted without a verified signature.
// The content of a backup with a retired signer is proven only once Archive.WriteState has succeeded.
//
// Removing the signature gains a forger nothing: an unsigned backup must contain the cluster's own secret key, from
// which the trusted signer is derived.
func (t Trust) Check(a *Archive) (warning string, err error) {
	if err := checkComplete(a.Info, a.Files); err != nil {
		return "", fmt.Errorf("backup %s rejected: %w", a.Name, err)
	}

	switch origin := a.Origin(); {
	case t.isRetired(origin):
		return "", t.checkRetired(a)
	case len(t.Signers) == 0:
		state := "is signed by " + string(a.Signer)
		if a.Signer == "" {
			state = "is unsigned"
		}
		return fmt.Sprintf("the origin of backup %s cannot be verified: it %s, and neither a control plane nor the "+
			"key file provides the cluster's signer. Use it only if you trust everyone who could write to its store",
			a.Name, state), nil
	case !slices.Contains(t.Signers, origin) && a.Signer == "":
		return "", fmt.Errorf("backup %s rejected: it has no signature and does not contain this cluster's backup "+
			"key. It is forged or belongs to another cluster; choose another backup", a.Name)
	case !slices.Contains(t.Signers, origin):
		return "", fmt.Errorf("backup %s rejected: it is signed by %s, but the cluster's signer is %s. It is "+
			"forged or belongs to another cluster; choose another backup", a.Name, origin, t.Signers[0])
	case a.Signer == "":
		return fmt.Sprintf("backup %s is unsigned; it is accepted because it contains this cluster's backup key",
			a.Name), nil
	}
	return "", nil
}

// CheckListed is Check for a backup that was selected by its metadata. It also refuses a file that was replaced by
// another backup of the same cluster.
func (t Trust) CheckListed(a *Archive, listed Info) (warning string, err error) {
	if a.Name != listed.Name {
		return "", fmt.Errorf("backup %s rejected: its file contains backup %s instead", listed.Name, a.Name)
	}
	return t.Check(a)
}

// Origin returns the signer of the cluster that wrote the archive: the one that signed it or, if it is unsigned, the
// one derived from the cluster key in it. It is empty if there is neither.
func (a *Archive) Origin() Signer {
	if a.Signer != "" {
		return a.Signer
	}
	key, err := DeriveSigningKey(a.Files[ClusterKeyPath].Content)
	if err != nil {
		return ""
	}
	return key.Signer()
}

// checkComplete returns an error if a backup lacks the cluster ID or a CA. A restore compares both with the hosts.
func checkComplete(i Info, files map[string]File) error {
	if i.ClusterID == "" {
		return errors.New("it has no cluster ID")
	}
	for _, ca := range []string{pki.Kubernetes, pki.Etcd} {
		for _, end := range []string{".crt", ".key"} {
			if path := i.Keys.Directory + "/" + ca + end; len(files[path].Content) == 0 {
				return fmt.Errorf("it lacks the CA file %q", path)
			}
		}
	}
	return nil
}
