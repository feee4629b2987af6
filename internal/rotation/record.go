package rotation

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/pki"
)

// format is that of the record.
const format = 1

// Record is the one file of control planes from which all keys follow that were ever rotated. It is replaced as a
// whole, so a run that is killed leaves a stage, and never a part of one.
type Record struct {
	Format int `json:"format"`
	State
	Secrets map[Name]Secrets `json:"secrets,omitempty"`
}

// Secrets are private keys, or configurations of encryption. The old one is dropped when it is shut out.
type Secrets struct {
	Old string `json:"old,omitempty"`
	New string `json:"new,omitempty"`
}

// Parse reads a record; nil is that of a cluster which has none.
func Parse(content []byte) (Record, error) {
	r := Record{Format: format}
	if content == nil {
		return r, nil
	}
	err := json.Unmarshal(content, &r) // its words may quote a key
	if r.Format > format {
		return Record{}, fmt.Errorf("%s was written by a later release of Kubewright: use that", RecordPath)
	}
	unknown := slices.ContainsFunc(slices.Collect(maps.Keys(r.Keys)), func(name Name) bool {
		k := r.Keys[name]
		return !slices.Contains(Names(), name) || !k.Stage.Reached(Made) || k.Generation < 1 ||
			!k.Recorded() && (k.Stage != Done || k.Bridge != "")
	})
	if err != nil || r.Serial < 1 || unknown {
		return Record{}, fmt.Errorf("%s is damaged. If another control plane has it, move it away and apply", RecordPath)
	}
	return r, nil
}

// Encode is the file.
func (r Record) Encode() ([]byte, error) { return json.MarshalIndent(r, "", "  ") }

// successor is a copy to be changed.
func (r Record) successor() Record {
	next := Record{Format: format, Secrets: map[Name]Secrets{},
		State: State{Serial: r.Serial + 1, Keys: map[Name]Key{}, Files: r.Files, Former: map[string][]string{}}}
	maps.Copy(next.Secrets, r.Secrets)
	maps.Copy(next.Former, r.Former)
	for name, k := range r.Keys {
		k.Since = maps.Clone(k.Since)
		next.Keys[name] = k
	}
	return next
}

// settle works out the files after a change, and remembers what they were.
func (r *Record) settle() error {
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

// enter has a key be in a stage.
func (r *Record) enter(name Name, stage Stage, now time.Time) {
	k := r.Keys[name]
	k.Stage, k.Since[stage] = stage, now.UTC()
	if stage == Retiring {
		// The user may bring a CA back.
		k.Retired = slices.DeleteFunc(slices.Concat(k.Retired, pki.Digests([]byte(k.Old))), func(d string) bool {
			return slices.Contains(pki.Digests([]byte(k.New)), d)
		})
		k.Old, k.OldChain = "", ""
		r.Secrets[name] = Secrets{New: r.Secrets[name].New}
	}
	r.Keys[name] = k
}

// Restored is the record of a cluster whose etcd goes back to a backup with these files. The cluster keeps its keys:
// an old one may have been stolen. What the backup has of them is replaced as in a rotation.
func (r Record) Restored(backup map[string][]byte, now time.Time) (Record, error) {
	contents, err := r.Contents()
	if err != nil {
		return Record{}, err
	}
	differs := func(name Name) bool {
		return r.Key(name).Recorded() && !bytes.Equal(contents[name.Path()], backup[name.Path()])
	}
	next := r.successor()
	if differs(ServiceAccounts) && r.Key(ServiceAccounts).Stage == Done {
		next.enter(ServiceAccounts, Retiring, now)
	}
	if differs(Encryption) {
		s := next.Secrets[Encryption]
		old, err := pki.MergeEncryption([]byte(s.Old), backup[EncryptionConfig])
		if err != nil {
			return Record{}, err
		}
		next.Secrets[Encryption] = Secrets{Old: string(old), New: s.New}
		next.enter(Encryption, Issuing, now) // all API servers start at once
	}
	err = next.settle()
	return next, err
}

// Yields is the record of a cluster whose configuration of encryption has this digest. If that was changed by hand
// after the last rotation, the record no longer decides on it.
func (r Record) Yields(digest string) (Record, error) {
	k := r.Key(Encryption)
	if !k.Recorded() || k.Stage != Done || digest == "" || r.Knows(EncryptionConfig, digest) {
		return r, nil
	}
	next := r.successor()
	next.Keys[Encryption] = Key{Generation: k.Generation, Stage: Done}
	delete(next.Secrets, Encryption)
	err := next.settle()
	return next, err
}
