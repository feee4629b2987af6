package keyring

import (
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// rotations decides the next steps of key rotations. Its methods have no side effects.
type rotations struct {
	cluster *cluster.Cluster
	hosts   map[string]facts.Host
	leaving []facts.Leaver
	keys    Keys
	wanted  rotation.Wanted
	now     time.Time
	// The found field holds the hosts' reports about clients that still use old keys.
	found map[string]resource.Found
}

// Rotate determines which key rotations advance to their next stage, and returns the keys with these moves. It calls
// query to ask the hosts which clients still use old keys. A host that fails to report blocks the rotation.
func (k *Keyring) Rotate(c *cluster.Cluster, hosts map[string]facts.Host, leaving []facts.Leaver, keys Keys,
	query func(reports map[string][]resource.Report, limit time.Duration) map[string]resource.Found) Keys {
	r := rotations{cluster: c, hosts: hosts, leaving: leaving, keys: keys, wanted: c.WantedKeys(), now: time.Now()}
	r.found = query(r.reports(), holdersTime)
	moves, findings := r.moves()
	keys.Moves = moves
	keys.Urgent = r.urgent()
	keys.Findings = append(keys.Findings, findings...)
	keys.Compromised = keys.Urgent || slices.ContainsFunc(moves, func(m rotation.Move) bool {
		return m.Begins() && r.wanted.Keys[m.Name].Distrust >= keys.State.Key(m.Name).Generation
	})
	for i, m := range moves {
		moves[i].NewBackupKey = keys.Compromised && m.Begins()
	}
	keys.Findings = append(keys.Findings, r.backupKeyFindings(moves)...)
	k.record.plan(moves, r.wanted)
	return keys
}

// urgent reports whether a key that the user marked as distrusted (compromised) is being replaced.
func (r rotations) urgent() bool {
	return slices.ContainsFunc(rotation.Names(), func(name rotation.Name) bool {
		k := r.keys.State.Key(name)
		return k.Stage != rotation.Done && r.wanted.Keys[name].Distrusts(k)
	})
}

// moves returns the key rotation stage changes to make once the current plan's steps are done, and findings about the
// keys.
func (r rotations) moves() (moves []rotation.Move, findings []plan.Finding) {
	for _, name := range rotation.Names() {
		m, due := r.next(name)
		if !due {
			findings = append(findings, r.idleKeyFindings(name)...)
			continue
		}

		obstacles := r.refusals(m)
		if obstacles == nil {
			obstacles = r.blockers(m)
		}
		findings = append(findings, obstacles...)
		if obstacles == nil {
			moves = append(moves, m)
			findings = append(findings, r.announce(m)...)
		}
	}

	// Do not advance any key rotation until all control plane nodes have the current version of the key record, the
	// file that stores the rotation state.
	state, upToDateHosts := State(r.cluster, r.hosts)
	if state.Serial != r.keys.State.Serial || len(upToDateHosts) < len(r.cluster.With(v1alpha1.ControlPlane)) {
		return nil, findings
	}

	// Replace expired CAs first, because all other key rotations need a healthy cluster.
	if slices.ContainsFunc(moves, func(m rotation.Move) bool { return m.Expired }) {
		moves = slices.DeleteFunc(moves, func(m rotation.Move) bool { return !m.Expired })
	}
	return moves, findings
}

// next returns the next stage change in the rotation of a key, and whether one is due.
func (r rotations) next(name rotation.Name) (rotation.Move, bool) {
	settingsChanged := false
	// A cluster file with an older key generation than the cluster is a stale copy, and must not revert the encryption
	// settings.
	if name == rotation.Encryption && r.wanted.Keys[name].Generation >= r.keys.State.Key(name).Generation {
		provider, resources := r.encryption()
		sameResources := slices.Equal(slices.Sorted(slices.Values(resources)),
			slices.Sorted(slices.Values(r.wanted.Resources)))
		settingsChanged = !controlplane.EncryptionByHand(provider) && (provider != r.wanted.Provider || !sameResources)
	}

	m, due := r.keys.State.Next(name, r.wanted.Keys[name], settingsChanged)

	// An expired CA has no working clients left to protect, so its rotation skips the stages before Retiring.
	_, until := r.validity(name)
	expired := !until.IsZero() && r.now.After(until)
	if due && expired && !m.Forgets() && !m.To.Reached(rotation.Retiring) {
		m.To = rotation.Retiring
		m.Expired = true
	}
	return m, due
}

// validity returns the validity period of the signing CA, or zero times for a key that is not a CA.
func (r rotations) validity(name rotation.Name) (from, until time.Time) {
	return pki.Validity([]byte(r.keys.Certificates[name.CA()]))
}

// encryption returns the cluster's encryption provider and encrypted resources. If no host reports them, it returns the
// values in the cluster file.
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
