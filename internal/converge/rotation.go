package converge

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/rotation"
)

// rotations is what decides how keys go on. All its methods are pure.
type rotations struct {
	cluster *cluster.Cluster
	hosts   map[string]facts.Host
	leaving []facts.Leaver
	keys    Keys
	wanted  rotation.Wanted
	now     time.Time
	// found is what hosts said of who has old keys.
	found map[string]resource.Found
}

// seeKeys finds out which keys the cluster has, and what this round does to them.
func (s *Session) seeKeys(ctx context.Context, w Input) (Keys, []plan.Finding) {
	keys, problems := s.keys.see(w.Cluster, w.Hosts)
	r := rotations{w.Cluster, w.Hosts, w.Leaving, keys, w.Cluster.WantedKeys(), time.Now(), nil}
	if w.running() && w.Restore == nil {
		r.found, _ = s.askFor(ctx, r.reports(), holdersTime) // who said nothing is waited for
		var said []plan.Finding
		keys.Moves, said = r.moves()
		keys.Urgent, problems = r.urgent(), append(problems, said...)
	}
	s.urgent = keys.Urgent || slices.ContainsFunc(keys.Moves, func(m rotation.Move) bool {
		return m.Begins() && r.wanted.Keys[m.Name].Distrust >= keys.State.Key(m.Name).Generation
	})
	s.expired = len(keys.Moves) > 0 && keys.Moves[0].Expired
	s.keys.record.plan(keys.Moves, r.wanted)
	return keys, problems
}

// pressesOn says that a run goes on although steps failed: a key must go, and has come a stage further.
func (s *Session) pressesOn(ctx context.Context) bool {
	serial := func() int {
		hosts, _ := s.here()
		state, _ := keyState(s.o.Cluster, hosts)
		return state.Serial
	}
	before := serial()
	return s.urgent && s.fleet.look(ctx) == nil && serial() > before
}

// urgent says that a key is being replaced that is distrusted.
func (r rotations) urgent() bool {
	return slices.ContainsFunc(rotation.Names(), func(name rotation.Name) bool {
		k := r.keys.State.Key(name)
		return k.Stage != rotation.Done && r.wanted.Keys[name].Distrusts(k)
	})
}

// moves are those that may be made once this round's steps are done, and what to know of keys.
func (r rotations) moves() (moves []rotation.Move, said []plan.Finding) {
	for _, name := range rotation.Names() {
		m, wanted := r.next(name)
		if !wanted {
			said = append(said, r.atRest(name)...)
			continue
		}
		hinders := r.refusals(m)
		if hinders == nil {
			hinders = r.waits(m)
		}
		if said = append(said, hinders...); hinders == nil {
			moves, said = append(moves, m), append(said, r.announce(m)...)
		}
	}
	// Control planes that lack the record get it first.
	if state, at := keyState(r.cluster, r.hosts); state.Serial != r.keys.State.Serial ||
		len(at) < len(r.cluster.With(v1alpha1.ControlPlane)) {
		return nil, said
	}
	if slices.ContainsFunc(moves, func(m rotation.Move) bool { return m.Expired }) { // others need a healthy cluster
		moves = slices.DeleteFunc(moves, func(m rotation.Move) bool { return !m.Expired })
	}
	return moves, said
}

// next is the move that a key wants to make.
func (r rotations) next(name rotation.Name) (rotation.Move, bool) {
	changed := false
	// A file that is behind the cluster is an old copy: it turns nothing back.
	if name == rotation.Encryption && r.wanted.Keys[name].Generation >= r.keys.State.Key(name).Generation {
		provider, resources := r.encryption()
		changed = !controlplane.EncryptionByHand(provider) && (provider != r.wanted.Provider ||
			!slices.Equal(slices.Sorted(slices.Values(resources)), slices.Sorted(slices.Values(r.wanted.Resources))))
	}
	m, wanted := r.keys.State.Next(name, r.wanted.Keys[name], changed)
	if _, until := r.validity(name); wanted && !m.Forgets() && !m.To.Reached(rotation.Retiring) &&
		!until.IsZero() && r.now.After(until) {
		m.To, m.Expired = rotation.Retiring, true
	}
	return m, wanted
}

// validity is that of the CA that signs; zero of other keys.
func (r rotations) validity(name rotation.Name) (from, until time.Time) {
	return pki.Validity([]byte(r.keys.Certificates[name.CA()]))
}

// encryption is what the cluster encrypts, and how. Where no host says, it is what the file wants.
func (r rotations) encryption() (provider string, resources []string) {
	digest := r.keys.Shared[rotation.EncryptionConfig]
	if !r.keys.Encrypts {
		return "", nil
	}
	for _, h := range r.cluster.With(v1alpha1.ControlPlane) {
		k := r.hosts[h.Name].Kubernetes
		provider := k.Settings[facts.EncryptionProvider]
		if provider != "" && k.Shared[rotation.EncryptionConfig] == digest {
			return provider, strings.Split(k.Settings[facts.EncryptedResources], ",")
		}
	}
	return r.wanted.Provider, r.wanted.Resources
}
