package keyring

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// refusals returns the reasons why a key rotation cannot start. A refused CA does not hold up other keys, whose
// rotation may be urgent.
func (r rotations) refusals(m rotation.Move) []plan.Finding {
	if !m.Begins() {
		return nil
	}
	refuse := func(why, remedy string) []plan.Finding {
		return []plan.Finding{{Reason: condition.RotationWaiting, Severity: plan.Risky,
			Message: m.Name.Title() + " will NOT be rotated: " + why, Remedy: remedy}}
	}

	wanted := r.wanted.Keys[m.Name]
	switch {
	case m.Name == rotation.Encryption:
		return r.refusedEncryption(m)
	case wanted.Source() == "":
		return nil // Kubewright generates the key; the other checks concern a CA that the user supplies
	case wanted.Source() == r.keys.State.Key(m.Name).Source,
		pki.Same(wanted.Own.Certificate, []byte(r.keys.Certificates[m.Name.CA()])):
		// The supplied certificate is the source of the current CA, or is identical to that CA.
		return refuse(m.Name.Field()+".certificate is the CA that the cluster already uses",
			"Specify a new CA, or omit it to have Kubewright generate one")
	}

	// A new certificate may reuse the key of the CA that it replaces, unless that key is distrusted. It must never
	// share the key of another CA.
	for _, other := range rotation.Names() {
		sameKey := pki.KeyID(wanted.Own.Certificate) == pki.KeyID([]byte(r.keys.Certificates[other.CA()]))
		distrusted := wanted.Distrust >= r.keys.State.Key(m.Name).Generation
		if sameKey && (other != m.Name || distrusted) {
			return refuse(m.Name.Field()+".certificate uses the current key of "+other.Title(),
				"Specify a CA with a new key")
		}
	}
	return unusableCA(r.cluster, m.Name, r.now)
}

// refusedEncryption returns the reason why a change of the encryption settings is refused. The finding blocks the
// plan, so that a successful apply means that the cluster file's settings are in effect.
func (r rotations) refusedEncryption(m rotation.Move) []plan.Finding {
	refuse := func(why, remedy string) []plan.Finding {
		return []plan.Finding{{Reason: condition.RotationWaiting, Severity: plan.Error,
			Message: "the encryption settings will not be changed: " + why, Remedy: remedy}}
	}

	provider, resources := r.encryption()
	unencrypted := slices.DeleteFunc(slices.Clone(resources), func(name string) bool {
		return pki.Covers(r.wanted.Resources, name)
	})
	switch generation := r.keys.State.Key(m.Name).Generation; {
	case controlplane.EncryptionByHand(provider):
		return refuse(rotation.EncryptionConfig+" was edited manually",
			fmt.Sprintf("Rotate its key manually too, and set encryption.generation: %d", generation))
	case r.wanted.Provider == v1alpha1.AESGCM && provider != v1alpha1.AESGCM:
		return refuse("an aesgcm key is safe for only 200,000 writes", "Set encryption.provider: secretbox")
	// The cluster file omits resources that are encrypted now. A stale copy of the file could do that too, so the user
	// must confirm the change by raising the key's generation.
	case len(unencrypted) > 0 && m.Generation == generation:
		return refuse(strings.Join(unencrypted, ", ")+" would be stored unencrypted",
			fmt.Sprintf("Restore encryption.provider and encryption.resources. If this is intended, set "+
				"encryption.generation: %d", generation+1))
	}
	return nil
}

// unusableCA returns the reason why a user-supplied CA cannot be put into use now.
func unusableCA(c *cluster.Cluster, name rotation.Name, now time.Time) []plan.Finding {
	userCA, supplied := c.OwnCAs[name]
	switch from, until := pki.Validity(userCA.Certificate); {
	case !supplied: // Kubewright generates this CA
	case userCA.Key == nil:
		return []plan.Finding{{Severity: plan.Error,
			Message: name.Field() + " has no private key, but the control planes need it for signing",
			Remedy:  "Specify the key. To keep the key of a root CA offline, give the cluster an intermediate CA"}}
	case now.Before(from) || until.Before(now.Add(c.CertificateValidity())):
		return []plan.Finding{{Severity: plan.Error, Message: fmt.Sprintf("%s.certificate is valid only from %s to %s",
			name.Field(), from.Format(time.DateOnly), until.Format(time.DateOnly)),
			Remedy: "Specify a CA that is valid now and for at least certificates.validity (" +
				c.Certificates.Validity + ") from now"}}
	}
	return nil
}
