package rotation

import (
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// newKey generates the given generation of a key, or adopts the user-supplied CA.
func newKey(name Name, generation int, w Wanted, now time.Time) (k Key, secret string, err error) {
	k = Key{Generation: generation, Since: map[Stage]time.Time{}, Source: w.Keys[name].Source()}
	var pair pki.KeyPair
	switch {
	case name == Encryption && w.Provider == "":
	case name == Encryption:
		// Values in etcd refer to their key by name. Add a random suffix, because a generation number can be reused
		// with another provider or after a restore.
		called := fmt.Sprintf("key-%d-%s", generation, strings.ToLower(rand.Text()[:6]))
		k.Marker = "k8s:enc:" + w.Provider + ":v1:" + called + ":"
		k.Resources = w.Resources
		pair.Key, err = pki.NewEncryption(w.Provider, called, w.Resources)
	case name == ServiceAccounts:
		pair.Key, pair.Certificate, err = pki.NewServiceAccount(w.Algorithm)
	case k.Source != "":
		pair, err = pki.Adopt(w.Keys[name].Own)
	default:
		pair, err = pki.NewCA(fmt.Sprintf("%s-%d", name.CommonName(), generation), w.Algorithm, w.Validity, now)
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
