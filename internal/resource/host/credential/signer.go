package credential

import (
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// Signer loads the named CA with which this control plane node currently signs. Its Chain holds the intermediate
// certificates that accompany the certificates that it issues.
func Signer(env *resource.Env, name string) (pki.KeyPair, error) {
	certificate, err := needCA(env, name)
	if err != nil {
		return pki.KeyPair{}, err
	}

	key, err := resource.ReadFile(env, CA{Name: name}.key().path)
	if err != nil {
		return pki.KeyPair{}, err
	}
	pair, err := pki.ParseCA(certificate, key)
	if err != nil {
		return pki.KeyPair{}, err
	}

	content, err := resource.ReadIfExists(env, rotation.RecordPath)
	if err != nil {
		return pki.KeyPair{}, err
	}
	record, err := rotation.Parse(content)
	caState := record.OfCA(name)

	// During a CA rotation, the CA's files may be one stage behind the rotation record. The record's current chain
	// applies only once the new CA is first in the certificate file.
	newCAIsFirst := strings.HasPrefix(string(certificate), caState.New)
	pair.Chain = []byte(caState.OldChain)
	if newCAIsFirst {
		pair.Chain = []byte(caState.LeafChain())
	}
	return pair, err
}
