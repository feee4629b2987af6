package rotation

import (
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// Wanted holds the key settings from the cluster file.
type Wanted struct {
	Keys map[Name]WantedKey
	// Algorithm and Validity apply to newly generated CAs.
	Algorithm pki.Algorithm
	Validity  time.Duration
	// Provider is the encryption provider for Resources. Both are empty if encryption at rest is off.
	Provider  string
	Resources []string
}

// WantedKey holds the cluster file's settings for one key.
type WantedKey struct {
	Generation, Distrust, Forget int
	// Own is the user-supplied CA. Its Certificate is empty if there is none.
	Own pki.KeyPair
}

// Source returns the digest of the user-supplied CA certificate, or "" if there is none.
func (w WantedKey) Source() string {
	if all := pki.Digests(w.Own.Certificate); len(all) > 0 {
		return all[0]
	}
	return ""
}

// Distrusts reports whether the user has distrusted the old generation of k, in which case the rotation does not wait
// for anything that still depends on it.
func (w WantedKey) Distrusts(k Key) bool { return w.Distrust > 0 && w.Distrust >= k.From }

// Move is the next stage transition of a key.
type Move struct {
	Name       Name
	Generation int
	// From and To are the current and next stage. A move out of Done starts a rotation, and a move from Done to Done
	// removes the bridge certificate.
	From, To Stage
	// Expired is true if the move skips stages because the old CA has expired, so there is nothing left to keep
	// working.
	Expired bool
	// NewBackupKey is true if the move creates a key after a theft. Backups contain all keys, so the backup key is
	// replaced with it.
	NewBackupKey bool
}

// Begins reports whether the move starts a rotation by creating a new key.
func (m Move) Begins() bool { return m.From == Done && m.To != Done }

// Forgets reports whether the move removes the bridge certificate.
func (m Move) Forgets() bool { return m.From == Done && m.To == Done }

// Next returns the move that a key makes once all hosts have reached its current stage. A rotation in progress is
// always finished, even if the cluster file has changed since it began. changed requests a new key without a new
// generation.
func (s State) Next(name Name, w WantedKey, changed bool) (m Move, moves bool) {
	k := s.Key(name)
	m = Move{Name: name, Generation: k.Generation, From: k.Stage, To: Done}
	switch {
	case k.Stage != Done:
		m.To = stages()[slices.Index(stages(), k.Stage)+1]
	case w.Generation > k.Generation || changed:
		m.Generation = max(w.Generation, k.Generation)
		m.To = Made
	case k.Bridge == "" || w.Forget < k.From:
		return Move{}, false
	}
	return m, true
}

// Advance returns the record that results from applying moves. readLive reads a file from the control plane nodes
// and returns nil if the file does not exist.
func (r Record) Advance(moves []Move, wanted Wanted, readLive func(path string) ([]byte, error),
	now time.Time) (Record, error) {
	next := r.successor()
	for _, m := range moves {
		switch {
		case m.Begins():
			if err := next.begin(m, wanted, readLive, now); err != nil {
				return Record{}, fmt.Errorf("starting the rotation of %s: %w", m.Name.Title(), err)
			}
		case m.Forgets(): // the move removes the cross certificate that links the CA to its earlier generations
			k := next.Keys[m.Name]
			k.Bridge = ""
			next.Keys[m.Name] = k
		}
		next.enter(m.Name, m.To, now)
	}
	err := next.updateDigests()
	return next, err
}

// begin starts the rotation of a key: it records the current key as the old one, and generates a new key. readLive
// reads a file from the control plane nodes.
func (r *Record) begin(move Move, wanted Wanted, readLive func(path string) ([]byte, error), now time.Time) error {
	previous := r.Key(move.Name)
	next, secret, err := newKey(move.Name, move.Generation, wanted, now)
	if err != nil {
		return err
	}
	next.Stage = Made
	next.From = previous.Generation
	next.OldChain = previous.LeafChain()
	// Keep the digests of retired CAs, except that of the new CA (Source): the user may have reinstated a retired CA.
	next.Retired = slices.DeleteFunc(slices.Clone(previous.Retired), func(d string) bool { return d == next.Source })

	var old pki.KeyPair
	switch {
	case next.From == 0: // the first kubelet CA replaces the Kubernetes CA, which kubelets trust until then
		old.Certificate, err = readLive(Kubernetes.Path())
	case move.Name == Encryption:
		old.Key, err = readLive(EncryptionConfig)
	default:
		old.Key, err = readLive(move.Name.KeyPath())
		if err == nil {
			old.Certificate, err = readLive(move.Name.Path())
		}
	}
	if err != nil {
		return err
	}

	next.Old = string(old.Certificate)
	// A cross certificate lets clients that trust only the old CA accept the new one. Only these two CAs have clients
	// that Kubewright does not update, such as users and aggregated API servers.
	if move.Name == Kubernetes || move.Name == FrontProxy {
		cross, err := pki.CrossSign(old, []byte(next.New), now)
		if err != nil {
			return err
		}
		if cross != nil { // nil if the old CA has expired or may not sign CAs
			next.Bridge = string(cross) + next.OldChain
		}
	}

	r.Keys[move.Name] = next
	r.Secrets[move.Name] = Secrets{Old: string(old.Key), New: secret}
	return r.updateDigests()
}

// First returns the record for a new cluster. It holds the user-supplied CAs and the optional kubelet CA. For any other
// key, it records only the generation, if that is above 1. Its Serial is 0 if the cluster needs no record.
func First(wanted Wanted, now time.Time) (Record, error) {
	record := Record{}.successor() // an empty record with Serial 1
	for name, wantedKey := range wanted.Keys {
		userSupplied := wantedKey.Source() != ""
		switch {
		case userSupplied || (name == Kubelet && wantedKey.Generation > 0):
			k, secret, err := newKey(name, wantedKey.Generation, wanted, now)
			if err != nil {
				return Record{}, fmt.Errorf("%s: %w", name.Title(), err)
			}
			record.Keys[name] = k
			record.Secrets[name] = Secrets{New: secret}
			record.enter(name, Done, now)
		case wantedKey.Generation > 1: // otherwise the key would count as generation 1, and be rotated
			record.Keys[name] = Key{Generation: wantedKey.Generation, Stage: Done}
		}
	}

	if len(record.Keys) == 0 {
		return Record{}, nil
	}
	err := record.updateDigests()
	return record, err
}
