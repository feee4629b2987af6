package credential

import (
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// Signer loads the named CA with which this control plane node currently signs.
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
	k := record.OfCA(name)
	pair.Chain = []byte(k.OldChain) // the files may be one rotation stage behind the record
	if strings.HasPrefix(string(certificate), k.New) {
		pair.Chain = []byte(k.LeafChain())
	}
	return pair, err
}
