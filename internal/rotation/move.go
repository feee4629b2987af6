package rotation

import (
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/pki"
)

// Wanted is what the cluster file says of keys.
type Wanted struct {
	Keys map[Name]WantedKey
	// Algorithm and Validity are for CAs that are made.
	Algorithm pki.Algorithm
	Validity  time.Duration
	// Provider encrypts Resources; both are empty for no encryption.
	Provider  string
	Resources []string
}

// WantedKey is what it says of one.
type WantedKey struct {
	Generation, Distrust, Forget int
	// Own is a CA of the user's, if it has a certificate.
	Own pki.KeyPair
}

// Source names the CA of the user's; empty if there is none.
func (w WantedKey) Source() string {
	if all := pki.Digests(w.Own.Certificate); len(all) > 0 {
		return all[0]
	}
	return ""
}

// Distrusts says that the rotation of a key is to wait for nobody.
func (w WantedKey) Distrusts(k Key) bool { return w.Distrust > 0 && w.Distrust >= k.From }

// Move is the next thing that happens to a key.
type Move struct {
	Name       Name
	Generation int
	// From and To are stages. From Done a rotation begins; from Done to Done the bridge goes.
	From, To Stage
	// Expired says that it skips stages: the old CA has expired, so nothing works that could be kept working.
	Expired bool
}

// Begins says that it makes a new key.
func (m Move) Begins() bool { return m.From == Done && m.To != Done }

// Forgets says that it takes the bridge away.
func (m Move) Forgets() bool { return m.From == Done && m.To == Done }

// Next is the move of a key once all hosts are in its stage. A rotation that has begun is finished, whatever the
// cluster file says by then. changed asks for a new key of the same generation.
func (s State) Next(name Name, w WantedKey, changed bool) (m Move, moves bool) {
	k := s.Key(name)
	m = Move{Name: name, Generation: k.Generation, From: k.Stage, To: Done}
	switch {
	case k.Stage != Done:
		m.To = stages()[slices.Index(stages(), k.Stage)+1]
	case w.Generation > k.Generation || changed:
		m.Generation, m.To = max(w.Generation, k.Generation), Made
	case k.Bridge == "" || w.Forget < k.From:
		return Move{}, false
	}
	return m, true
}

// Advance is the record after some moves. live reads a file of the control planes; nil if they have none.
func (r Record) Advance(moves []Move, w Wanted, live func(path string) ([]byte, error), now time.Time) (Record, error) {
	next := r.successor()
	for _, m := range moves {
		switch k := next.Keys[m.Name]; {
		case m.Begins():
			if err := next.begin(m, w, live, now); err != nil {
				return Record{}, fmt.Errorf("beginning to rotate %s: %w", m.Name.Title(), err)
			}
		case m.Forgets():
			k.Bridge = ""
			next.Keys[m.Name] = k
		}
		next.enter(m.Name, m.To, now)
	}
	err := next.settle()
	return next, err
}

// begin records the key that there is, and a new one.
func (r *Record) begin(m Move, w Wanted, live func(path string) ([]byte, error), now time.Time) error {
	was := r.Key(m.Name)
	k, secret, err := newKey(m.Name, m.Generation, w, now)
	if err != nil {
		return err
	}
	k.Stage, k.From, k.OldChain = Made, was.Generation, was.LeafChain()
	k.Retired = slices.DeleteFunc(slices.Clone(was.Retired), func(d string) bool { return d == k.Source })
	var old pki.KeyPair
	switch {
	case k.From == 0: // kubelets accept the Kubernetes CA until they have their own
		old.Certificate, err = live(Kubernetes.Path())
	case m.Name == Encryption:
		old.Key, err = live(EncryptionConfig)
	default:
		if old.Key, err = live(m.Name.KeyPath()); err == nil {
			old.Certificate, err = live(m.Name.Path())
		}
	}
	if err != nil {
		return err
	}
	k.Old = string(old.Certificate)
	if m.Name == Kubernetes || m.Name == FrontProxy { // of the others, nobody outside the hosts has a copy
		cross, err := pki.CrossSign(old, []byte(k.New), now)
		if err != nil {
			return err
		}
		if cross != nil {
			k.Bridge = string(cross) + k.OldChain
		}
	}
	r.Keys[m.Name], r.Secrets[m.Name] = k, Secrets{Old: string(old.Key), New: secret}
	return r.settle()
}

// First is the record of a new cluster. Its Serial is 0 if the cluster needs none.
func First(w Wanted, now time.Time) (Record, error) {
	r := Record{}.successor()
	for name, wanted := range w.Keys {
		switch {
		case wanted.Source() != "" || name == Kubelet && wanted.Generation > 0:
			k, secret, err := newKey(name, wanted.Generation, w, now)
			if err != nil {
				return Record{}, fmt.Errorf("%s: %w", name.Title(), err)
			}
			r.Keys[name], r.Secrets[name] = k, Secrets{New: secret}
			r.enter(name, Done, now)
		case wanted.Generation > 1:
			r.Keys[name] = Key{Generation: wanted.Generation, Stage: Done}
		}
	}
	if len(r.Keys) == 0 {
		return Record{}, nil
	}
	err := r.settle()
	return r, err
}
