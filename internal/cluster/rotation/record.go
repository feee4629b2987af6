package rotation

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// The versions of the record's file format. A record has the later one only if it holds a backup key, which earlier
// releases would drop.
const (
	format              = 1
	formatWithBackupKey = 2
)

// Record is the file on control plane nodes from which the files of all rotated keys are derived. It is replaced
// atomically, so an interrupted run always leaves it at a complete stage.
type Record struct {
	Format int `json:"format"`
	State
	Secrets map[Name]Secrets `json:"secrets,omitempty"`
	// BackupKey is the content of the file BackupKey, including retired keys. It is empty until a rotation replaces it.
	BackupKey string `json:"backupKey,omitempty"`
}

// Secrets holds the old and new private key, or encryption configuration. Old is dropped when the old key is retired.
type Secrets struct {
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
}

// ErrLaterFormat is the error of Parse for a record that is not damaged, and must not be replaced.
var ErrLaterFormat = errors.New(RecordPath + " was written by a later release of Kubewright: use that release")

// Parse decodes a record. For nil content it returns the empty record of a cluster that has none.
func Parse(content []byte) (Record, error) {
	r := Record{Format: format}
	if content == nil {
		return r, nil
	}
	// A record in a later format may fail to decode, so check the format before decodeErr. The text of decodeErr is
	// never shown, because it may quote a key.
	decodeErr := json.Unmarshal(content, &r)
	if r.Format > formatWithBackupKey {
		return Record{}, ErrLaterFormat
	}

	hasInvalidKey := slices.ContainsFunc(slices.Collect(maps.Keys(r.Keys)), func(name Name) bool {
		k := r.Keys[name]
		knownStage := k.Stage.Reached(Made) // Made is the first stage
		// An entry that records only a generation cannot be in a rotation, or have a cross certificate.
		lacksKey := !k.Recorded() && (k.Stage != Done || k.Bridge != "")
		return !slices.Contains(Names(), name) || !knownStage || k.Generation < 1 || lacksKey
	})
	if decodeErr != nil || r.Serial < 1 || hasInvalidKey {
		return Record{}, fmt.Errorf("%s is corrupt. If another control plane node has an intact copy, move this "+
			"one aside and run \"kubewright apply\"", RecordPath)
	}
	return r, nil
}

// Encode returns the content of the record file.
func (r Record) Encode() ([]byte, error) {
	if r.BackupKey != "" {
		r.Format = formatWithBackupKey
	}
	return json.MarshalIndent(r, "", "  ")
}

// successor returns a modifiable copy of r with the next serial number.
func (r Record) successor() Record {
	next := Record{Format: format, Secrets: map[Name]Secrets{}, BackupKey: r.BackupKey,
		State: State{Serial: r.Serial + 1, Keys: map[Name]Key{}, Files: r.Files, Former: map[string][]string{}}}
	maps.Copy(next.Secrets, r.Secrets)
	maps.Copy(next.Former, r.Former)
	for name, k := range r.Keys {
		k.Since = maps.Clone(k.Since)
		next.Keys[name] = k
	}
	return next
}

// updateDigests recomputes the file digests after a change, and adds the previous digests to Former.
func (r *Record) updateDigests() error {
	contents, err := r.Contents()
	before := r.Files
	r.Files = map[string]string{}
	for path, content := range contents {
		r.Files[path] = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	}
	for path, digest := range before {
		if digest != r.Files[path] && !slices.Contains(r.Former[path], digest) {
			r.Former[path] = append(slices.Clip(r.Former[path]), digest)
		}
	}
	return err
}

// enter moves a key to the given stage. On entering Retiring, it lists the old certificates as retired, and deletes the
// old key from the record.
func (r *Record) enter(name Name, stage Stage, now time.Time) {
	k := r.Keys[name]
	k.Stage = stage
	k.Since[stage] = now.UTC()
	if stage == Retiring {
		// Never list the new CA as retired: the user may have reinstated an earlier CA.
		newDigests := pki.Digests([]byte(k.New))
		retired := slices.Concat(k.Retired, pki.Digests([]byte(k.Old)))
		k.Retired = slices.DeleteFunc(retired, func(digest string) bool { return slices.Contains(newDigests, digest) })

		k.Old = ""
		k.OldChain = ""
		r.Secrets[name] = Secrets{New: r.Secrets[name].New}
	}
	r.Keys[name] = k
}

// Restored returns the record for a cluster whose etcd is restored from a backup with the given files. The cluster
// keeps its current keys, because an old key may have been stolen. Tokens and encrypted data that depend on the
// backup's keys are replaced as in a rotation.
func (r Record) Restored(backup map[string][]byte, now time.Time) (Record, error) {
	contents, err := r.Contents()
	if err != nil {
		return Record{}, err
	}
	differsFromBackup := func(name Name) bool {
		return r.Key(name).Recorded() && !bytes.Equal(contents[name.Path()], backup[name.Path()])
	}
	next := r.successor()

	// The restored token Secrets were signed with the backup's key. Return to the stage Retiring, which reissues them.
	// An unfinished rotation passes through that stage anyway.
	if differsFromBackup(ServiceAccounts) && r.Key(ServiceAccounts).Stage == Done {
		next.enter(ServiceAccounts, Retiring, now)
	}

	// Add the backup's encryption keys to the record's old keys, so that API servers can read the restored data until
	// the following stages have re-encrypted it.
	if differsFromBackup(Encryption) {
		secrets := next.Secrets[Encryption]
		old, err := pki.MergeEncryption([]byte(secrets.Old), backup[EncryptionConfig])
		if err != nil {
			return Record{}, err
		}
		next.Secrets[Encryption] = Secrets{Old: string(old), New: secrets.New}
		next.enter(Encryption, Issuing, now) // no earlier stage is needed: all API servers start together
	}
	err = next.updateDigests()
	return next, err
}

// Yields returns the record for a cluster whose encryption configuration has the given digest. If that file was edited
// manually after the last rotation, the returned record no longer manages it.
func (r Record) Yields(digest string) (Record, error) {
	k := r.Key(Encryption)
	if !k.Recorded() || k.Stage != Done || digest == "" || r.Knows(EncryptionConfig, digest) {
		return r, nil
	}
	next := r.successor()
	next.Keys[Encryption] = Key{Generation: k.Generation, Stage: Done}
	delete(next.Secrets, Encryption)
	err := next.updateDigests()
	return next, err
}
