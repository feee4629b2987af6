package rotation

import (
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// newKey generates the given generation of a key, or adopts the user-supplied CA. It returns the public state, and as
// secret the private key or the encryption configuration.
func newKey(name Name, generation int, wanted Wanted, now time.Time) (k Key, secret string, err error) {
	k = Key{Generation: generation, Since: map[Stage]time.Time{}, Source: wanted.Keys[name].Source()}
	var pair pki.KeyPair
	switch {
	case name == Encryption && wanted.Provider == "":
		// Encryption is being turned off, so there is no new key.
	case name == Encryption:
		// Values in etcd refer to their key by name. Add a random suffix, because a generation number can be reused
		// with another provider or after a restore.
		keyName := fmt.Sprintf("key-%d-%s", generation, strings.ToLower(rand.Text()[:6]))
		k.Marker = "k8s:enc:" + wanted.Provider + ":v1:" + keyName + ":"
		k.Resources = wanted.Resources
		pair.Key, err = pki.NewEncryption(wanted.Provider, keyName, wanted.Resources)
	case name == ServiceAccounts:
		pair.Key, pair.Certificate, err = pki.NewServiceAccount(wanted.Algorithm)
	case k.Source != "": // the user supplies the CA
		pair, err = pki.Adopt(wanted.Keys[name].Own)
	default:
		pair, err = pki.NewCA(fmt.Sprintf("%s-%d", name.CommonName(), generation), wanted.Algorithm, wanted.Validity,
			now)
	}

	k.New = string(pair.Certificate)
	k.Chain = string(pair.Chain)
	return k, string(pair.Key), err
}

// CommonName returns the common name that kubeadm uses for the CA (cmd/kubeadm/app/phases/certs/certlist.go in v1.37).
func (n Name) CommonName() string {
	if n == Kubernetes {
		return string(n)
	}
	return string(n) + "-ca"
}
