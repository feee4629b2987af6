package converge

import (
	"context"
	"fmt"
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
func (s *Session) seeKeys(ctx context.Context, w Wish) (Keys, []plan.Finding) {
	keys, problems := s.keys.see(w.Cluster, w.Hosts)
	r := rotations{w.Cluster, w.Hosts, w.Leaving, keys, w.Cluster.WantedKeys(), time.Now(), nil}
	if w.running() && w.Restore == nil {
		r.found, _ = s.askFor(ctx, r.reports(), holdersTime) // who said nothing is waited for
		var said []plan.Finding
		keys.Moves, said = r.moves()
		keys.Urgent, problems = r.urgent(), append(problems, said...)
	}
	s.urgent = keys.Urgent || slices.ContainsFunc(keys.Moves, func(m rotation.Move) bool {
		return m.Expired || m.Begins() && r.wanted.Keys[m.Name].Distrust >= keys.State.Key(m.Name).Generation
	})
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
		if provider := k.Settings[facts.EncryptionProvider]; provider != "" && k.Shared[rotation.EncryptionConfig] == digest {
			return provider, strings.Split(k.Settings[facts.EncryptedResources], ",")
		}
	}
	return r.wanted.Provider, r.wanted.Resources
}

// refusals say why a rotation does not begin.
func (r rotations) refusals(m rotation.Move) []plan.Finding {
	if !m.Begins() {
		return nil
	}
	refuse := func(why, remedy string) []plan.Finding {
		return []plan.Finding{{Blocks: true, Message: m.Name.Title() + " cannot be rotated: " + why, Remedy: remedy}}
	}
	own := r.wanted.Keys[m.Name]
	switch provider, _ := r.encryption(); {
	case m.Name == rotation.Encryption && controlplane.EncryptionByHand(provider):
		return refuse(rotation.EncryptionConfig+" was written by hand", "Rotate it by hand, too, and put "+
			"encryption.generation back")
	case m.Name == rotation.Encryption && r.wanted.Provider == v1alpha1.AESGCM && provider != v1alpha1.AESGCM:
		// It does not block: such a file was applied without its encryption before.
		return []plan.Finding{{Careful: true, Message: "the change of encryption to aesgcm is refused: its key is " +
			"safe for only 200,000 writes", Remedy: "Say encryption: {provider: secretbox}"}}
	case own.Source() == "":
		return nil
	case own.Source() == r.keys.State.Key(m.Name).Source,
		pki.Same(own.Own.Certificate, []byte(r.keys.Certificates[m.Name.CA()])):
		return refuse(m.Name.Field()+".certificate is the CA that the cluster has", "Name a new one, or none to "+
			"have one made")
	}
	for _, other := range rotation.Names() {
		if pki.KeyID(own.Own.Certificate) == pki.KeyID([]byte(r.keys.Certificates[other.CA()])) &&
			(other != m.Name || own.Distrust >= r.keys.State.Key(m.Name).Generation) {
			return refuse(m.Name.Field()+".certificate has the present key of "+other.Title(), "Name one with a new key")
		}
	}
	return unusableCA(r.cluster, m.Name, r.now)
}

// unusableCA says why a CA of the user's cannot come into use now.
func unusableCA(c *cluster.Cluster, name rotation.Name, now time.Time) []plan.Finding {
	own, brought := c.OwnCAs[name]
	switch from, until := pki.Validity(own.Certificate); {
	case !brought:
	case own.Key == nil:
		return []plan.Finding{{Blocks: true, Message: name.Field() + " has no key, and control planes have to sign by it",
			Remedy: "Name its key. To keep a root's key elsewhere, give the cluster an intermediate CA"}}
	case now.Before(from) || until.Before(now.Add(c.CertificateValidity())):
		return []plan.Finding{{Blocks: true, Message: fmt.Sprintf("%s.certificate is valid from %s to %s",
			name.Field(), from.Format(time.DateOnly), until.Format(time.DateOnly)),
			Remedy: "Name one that is valid now, and for certificates.validity (" + c.Certificates.Validity + ") more"}}
	}
	return nil
}

// atRest is what to know of a key to which nothing happens.
func (r rotations) atRest(name rotation.Name) []plan.Finding {
	const twoYears = 2 * 365 * 24 * time.Hour
	k, w := r.keys.State.Key(name), r.wanted.Keys[name]
	rotate := "\"kubewright certificates rotate " + name.Flag() + "\""
	switch from, until := r.validity(name); {
	case w.Generation < k.Generation:
		return []plan.Finding{{Message: fmt.Sprintf("%s is of generation %d, which the cluster file does not say: "+
			"keys never go back", name.Title(), k.Generation),
			Remedy: fmt.Sprintf("If this is the newest file, say %s.generation: %d", name.Field(), k.Generation)}}
	case w.Source() != "" && w.Source() != k.Source &&
		!pki.Same(w.Own.Certificate, []byte(r.keys.Certificates[name.CA()])):
		return []plan.Finding{{Message: name.Field() + ".certificate is not the CA that the cluster has",
			Remedy: rotate + " changes to it"}}
	case name == rotation.Etcd && r.cluster.Etcd.External.Wanted():
	case !until.IsZero() && until.Sub(r.now) < min(twoYears, until.Sub(from)/5):
		return []plan.Finding{{Message: name.Title() + " ends on " + until.Format(time.DateOnly),
			Remedy: rotate + " makes the next one"}}
	}
	return nil
}

// announce says what is still to come of a rotation: the plan shows only its next stage, and apply goes through all.
func (r rotations) announce(m rotation.Move) []plan.Finding {
	say := func(text string) []plan.Finding { return []plan.Finding{{Careful: true, Message: text}} }
	switch {
	case m.Forgets():
		return say("clients that know only an earlier generation of " + m.Name.Title() + " no longer accept API servers")
	case m.Expired:
		return say(m.Name.Title() + " has expired, and is replaced at once: all that it signed, and all copies of it, " +
			"are of no use. Then restart your Pods that use the API")
	case m.To == rotation.Done:
		return nil
	}
	text := fmt.Sprintf("%s becomes generation %d in stages. ", m.Name.Title(), m.Generation) + map[rotation.Name]string{
		rotation.Kubernetes: "Control planes and kubelets restart three times, in turn, and add-ons once. " +
			"Then certificates of the old CA open nothing, those in your kubeconfigs included",
		rotation.Etcd: "etcd members and API servers restart twice, one by one. " +
			"Then copies of etcd's client certificates open nothing",
		rotation.FrontProxy: "Nothing restarts",
		rotation.Kubelet: "API servers restart once, one by one. Then kubelets accept no other client certificates, " +
			"and nodes that joined by kubeadm need " + rotation.Kubelet.Path() + " as their clientCAFile",
		rotation.ServiceAccounts: "API servers restart three times, one by one. Then old tokens open nothing",
		rotation.Encryption: "API servers restart three times, one by one, and objects are rewritten: " +
			r.encrypted(m),
	}[m.Name]
	k := r.keys.State.Key(m.Name)
	if m.Begins() {
		k.From = k.Generation
	}
	if r.wanted.Keys[m.Name].Distrusts(k) {
		text += ". The old one is distrusted: nobody is waited for"
	}
	return say(text)
}

// encrypted says what will be after a rotation of the encryption key.
func (r rotations) encrypted(m rotation.Move) string {
	resources := r.keys.State.Key(rotation.Encryption).Resources
	if m.Begins() {
		resources = r.wanted.Resources
	}
	if len(resources) == 0 {
		return "etcd holds all of them unencrypted then, Secrets too"
	}
	return "etcd holds " + strings.Join(resources, ", ") + " encrypted then, and nothing else"
}
