package cluster

import (
	"fmt"
	"maps"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// authorities returns the cluster file's CA settings by name.
func (c *Cluster) authorities() map[rotation.Name]v1alpha1.Authority {
	a := c.Certificates.Authorities
	return map[rotation.Name]v1alpha1.Authority{
		rotation.Kubernetes: a.Kubernetes, rotation.Etcd: a.Etcd, rotation.FrontProxy: a.FrontProxy,
		rotation.Kubelet: a.Kubelet,
	}
}

// WantedKeys returns the desired state of all keys, according to the cluster file. A generation that the file omits
// counts as 1, the generation with which a cluster is created.
func (c *Cluster) WantedKeys() rotation.Wanted {
	accounts := c.Certificates.ServiceAccounts
	wanted := rotation.Wanted{Algorithm: pki.Algorithm(c.Certificates.Algorithm),
		Keys: map[rotation.Name]rotation.WantedKey{
			rotation.ServiceAccounts: {Generation: max(1, accounts.Generation), Distrust: accounts.Distrust},
			rotation.Encryption:      {Generation: max(1, c.Encryption.Generation)},
		}}
	wanted.Validity, _ = time.ParseDuration(c.Certificates.AuthorityValidity) // already validated
	if c.Encryption.Provider != "none" {
		wanted.Provider = c.Encryption.Provider
		wanted.Resources = c.Encryption.Resources
	}

	for name, authority := range c.authorities() {
		// The kubelet CA is optional, and wanted only if the cluster file has a setting for it.
		if name != rotation.Kubelet || authority != (v1alpha1.Authority{}) {
			wanted.Keys[name] = rotation.WantedKey{Generation: max(1, authority.Generation),
				Distrust: authority.Distrust, Forget: authority.Forget, Own: c.OwnCAs[name]}
		}
	}
	return wanted
}

// Encrypts reports whether API servers have an encryption configuration.
func (c *Cluster) Encrypts() bool {
	if c.encrypts != nil {
		return *c.encrypts
	}
	return c.Encryption.Provider != "none"
}

// WithEncryption returns a copy of the cluster in which Encrypts returns the given value. Encryption follows the
// cluster file in stages, so it can differ for a while.
func (c *Cluster) WithEncryption(encrypts bool) *Cluster {
	with := *c
	with.encrypts = &encrypts
	return &with
}

// ownCAs reads the CAs that the user supplies. A CA whose key is not read is like one whose key the cluster file omits.
func (l *loader) ownCAs() {
	var err error
	if l.c.OwnCAs, err = l.c.readOwnCAs(l.secrets, false); err != nil {
		l.errs = append(l.errs, err)
		return
	}
	l.read(CAKeys, func() error {
		withKeys, err := l.c.readOwnCAs(l.secrets, true)
		maps.Copy(l.c.OwnCAs, withKeys)
		return err
	})
}

// readOwnCAs reads and validates the CAs that the user supplies, with or without their private keys. It rejects a CA
// that is used for two purposes.
func (c *Cluster) readOwnCAs(s secretFiles, withKeys bool) (map[rotation.Name]pki.KeyPair, error) {
	pairs := map[rotation.Name]pki.KeyPair{}
	nameByKeyID := map[string]rotation.Name{}
	for _, name := range rotation.Names() {
		authority := c.authorities()[name]
		if authority.Certificate == "" {
			continue
		}
		if !withKeys {
			authority.Key = "" // readOwnCA then reads only the certificate
		}

		pair, err := readOwnCA(s, authority)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name.Field(), err)
		}
		keyID := pki.KeyID(pair.Certificate)
		if other := nameByKeyID[keyID]; other != "" {
			return nil, fmt.Errorf("%s: %s is also %s; use separate CAs, or a certificate issued for one purpose would be accepted for both",
				name.Field(), authority.Certificate, other.Title())
		}
		pairs[name] = pair
		nameByKeyID[keyID] = name
	}
	return pairs, nil
}

// readOwnCA reads the certificate of a user-supplied CA, and its key if the cluster file names one. It checks that they
// are suitable for a cluster CA.
func readOwnCA(secrets secretFiles, authority v1alpha1.Authority) (pair pki.KeyPair, err error) {
	if pair.Certificate, err = readCertificates(secrets.dir, authority.Certificate); err != nil {
		return pair, err
	}
	if authority.Key != "" {
		if pair.Key, _, err = secrets.read(authority.Key); err != nil {
			return pair, fmt.Errorf("%w; omit key if the cluster already has this CA", err)
		}
		pair.Key = []byte(v1alpha1.Text(pair.Key))
	}

	pair.Certificate = []byte(v1alpha1.Text(pair.Certificate)) // a byte order mark would hide the first PEM block
	if err := pki.CheckOwnCA(pair.Certificate, pair.Key); err != nil {
		return pair, fmt.Errorf("%s: %w", authority.Certificate, err)
	}
	return pair, nil
}
