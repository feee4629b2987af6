package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// ClusterKeyPath is the cluster's own key file on control planes. Every backup contains a copy.
const ClusterKeyPath = rotation.BackupKey

// ClusterKey is the parsed content of ClusterKeyPath, which has the format of a user's key file. New backups are
// encrypted to its first key, and signed with a key that is derived from it. Further keys are retired, and only
// decrypt.
type ClusterKey struct {
	current *age.X25519Identity
	signing SigningKey
	file    KeyFile
	content []byte
}

// ParseClusterKey parses the content of ClusterKeyPath.
func ParseClusterKey(content []byte) (ClusterKey, error) {
	file, err := ParseKeyFile(content)
	if err != nil {
		return ClusterKey{}, err
	}
	current, ok := file.Identities[0].(*age.X25519Identity)
	if !ok {
		return ClusterKey{}, errors.New("not an X25519 age key")
	}
	signing, err := deriveSigningKey(current)
	return ClusterKey{current: current, signing: signing, file: file, content: content}, err
}

// Trust returns the cluster's signer, its retired signers, and the backups that existed when they were retired.
func (k ClusterKey) Trust() Trust {
	return Trust{Signers: []Signer{k.signing.Signer()}, Retired: k.file.Retired, Old: k.file.Old}
}

// ClusterKeyInUse returns the cluster key of a host, given the contents of ClusterKeyPath and of the key rotation
// record. The record takes precedence: a rotation stores all new keys there in one write, and replaces their files
// later. A damaged record is ignored, so that it cannot keep a restore from reading backups.
func ClusterKeyInUse(file, record []byte) []byte {
	if r, err := rotation.Parse(record); err == nil && r.BackupKey != "" {
		return []byte(r.BackupKey)
	}
	return file
}

// ReplaceClusterKey returns the content of ClusterKeyPath with a new key, in which all keys of previous are retired.
// Among the backups of the previous signer, only those in existing stay acceptable. List the most important ones first,
// because their number is limited.
func ReplaceClusterKey(previous []byte, existing []Info) ([]byte, error) {
	content, err := pki.NewBackupKey()
	if err != nil {
		return nil, err
	}
	next, err := ParseClusterKey(content)
	if err != nil {
		return nil, err
	}
	old, err := ParseClusterKey(previous)
	if err != nil {
		return content, nil // a damaged key opens no backup, and must not delay the replacement of stolen keys
	}

	for _, identity := range old.file.Identities {
		if key, ok := identity.(*age.X25519Identity); ok {
			content = fmt.Appendln(content, key.String())
		}
	}

	signer := old.signing.Signer()
	retirement := Trust{Retired: []Signer{signer}}
	for _, i := range existing {
		if verdict := old.Trust().Verify(i); verdict == Verified || verdict == Unsigned {
			retirement.Old = append(retirement.Old, OldBackup{Name: i.Name, Digest: i.Digest, Signer: signer})
		}
	}
	return RecordSigners(content, next.Trust().Merge(retirement).Merge(old.Trust())), nil
}

// keyRecordPath returns the path of the key rotation record, which is next to the cluster key.
func (h Host) keyRecordPath() string {
	return filepath.Join(filepath.Dir(h.Settings.Identity), filepath.Base(rotation.RecordPath))
}

// clusterKey returns the cluster key for reading backups. Writing needs clusterKeyFor.
func (h Host) clusterKey() (ClusterKey, error) {
	record, _ := limited.ReadFile(h.keyRecordPath(), maxFile) // an unreadable record is treated like a damaged one
	return h.clusterKeyWith(record)
}

// clusterKeyFor returns the cluster key that must encrypt and sign a backup of files. It goes by the copy of the key
// rotation record among them, so a rotation that begins meanwhile cannot expose its new keys to the old backup key.
// The record must have been read after the other keys, because a rotation writes it before them.
func (h Host) clusterKeyFor(files []File) (ClusterKey, error) {
	var record []byte
	if i := slices.IndexFunc(files, func(f File) bool { return f.Path == h.keyRecordPath() }); i >= 0 {
		record = files[i].Content
	}
	if _, err := rotation.Parse(record); err != nil {
		return ClusterKey{}, fmt.Errorf("cannot tell which backup key is in use: %w", err)
	}
	return h.clusterKeyWith(record)
}

// clusterKeyWith returns the host's cluster key, given the content of its key rotation record.
func (h Host) clusterKeyWith(record []byte) (ClusterKey, error) {
	file, err := limited.ReadFile(h.Settings.Identity, limited.Key)
	content := ClusterKeyInUse(file, record)
	if err != nil && (len(content) == 0 || !errors.Is(err, fs.ErrNotExist)) {
		return ClusterKey{}, err
	}
	key, err := ParseClusterKey(content)
	if err != nil {
		return ClusterKey{}, fmt.Errorf("%s does not contain a valid backup key: %w", h.Settings.Identity, err)
	}
	return key, nil
}
