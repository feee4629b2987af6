package converge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/rotation"
)

// refusals say why a rotation does not begin. That blocks no other key: one may be urgent.
func (r rotations) refusals(m rotation.Move) []plan.Finding {
	if !m.Begins() {
		return nil
	}
	refuse := func(why, remedy string) []plan.Finding {
		return []plan.Finding{{Kind: plan.KindRotation, Careful: true,
			Message: m.Name.Title() + " is NOT rotated: " + why, Remedy: remedy}}
	}
	own := r.wanted.Keys[m.Name]
	switch {
	case m.Name == rotation.Encryption:
		return r.refusedEncryption(m)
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
			return refuse(m.Name.Field()+".certificate has the present key of "+other.Title(),
				"Name one with a new key")
		}
	}
	return unusableCA(r.cluster, m.Name, r.now)
}

// refusedEncryption does not block: the rest of such a file was always applied.
func (r rotations) refusedEncryption(m rotation.Move) []plan.Finding {
	refuse := func(why, remedy string) []plan.Finding {
		return []plan.Finding{{Kind: plan.KindRotation, Careful: true,
			Message: "the change of encryption is refused: " + why, Remedy: remedy}}
	}
	provider, resources := r.encryption()
	plain := slices.DeleteFunc(slices.Clone(resources), func(name string) bool {
		return pki.Covers(r.wanted.Resources, name)
	})
	switch has := r.keys.State.Key(m.Name).Generation; {
	case controlplane.EncryptionByHand(provider):
		return refuse(rotation.EncryptionConfig+" was written by hand",
			fmt.Sprintf("Rotate its key by hand, too, and say encryption.generation: %d", has))
	case r.wanted.Provider == v1alpha1.AESGCM && provider != v1alpha1.AESGCM:
		return refuse("a key of aesgcm is safe for only 200,000 writes", "Say encryption.provider: secretbox")
	case len(plain) > 0 && m.Generation == has: // an old copy of the file says the same
		return refuse(strings.Join(plain, ", ")+" would be stored unencrypted",
			fmt.Sprintf("If you want that, say encryption.generation: %d", has+1))
	}
	return nil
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
