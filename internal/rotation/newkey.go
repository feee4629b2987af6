package rotation

import (
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/pki"
)

// newKey makes a generation of a key, or takes the user's.
func newKey(name Name, generation int, w Wanted, now time.Time) (k Key, secret string, err error) {
	k = Key{Generation: generation, Since: map[Stage]time.Time{}, Source: w.Keys[name].Source()}
	var pair pki.KeyPair
	switch {
	case name == Encryption && w.Provider == "":
	case name == Encryption:
		// etcd's values name their key. A generation can come twice: with another provider, or after a restore.
		called := fmt.Sprintf("key-%d-%s", generation, strings.ToLower(rand.Text()[:6]))
		k.Marker, k.Resources = "k8s:enc:"+w.Provider+":v1:"+called+":", w.Resources
		pair.Key, err = pki.NewEncryption(w.Provider, called, w.Resources)
	case name == ServiceAccounts:
		pair.Key, pair.Certificate, err = pki.NewServiceAccount(w.Algorithm)
	case k.Source != "":
		pair, err = pki.Adopt(w.Keys[name].Own)
	default:
		pair, err = pki.NewCA(fmt.Sprintf("%s-%d", name.CommonName(), generation), w.Algorithm, w.Validity, now)
	}
	k.New, k.Chain = string(pair.Certificate), string(pair.Chain)
	return k, string(pair.Key), err
}

// CommonName is that of a CA, as kubeadm has it (cmd/kubeadm/app/phases/certs/certlist.go of v1.37).
func (n Name) CommonName() string {
	if n == Kubernetes {
		return string(n)
	}
	return string(n) + "-ca"
}
