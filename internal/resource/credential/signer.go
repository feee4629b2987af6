package credential

import (
	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// Signer is the CA of a name as a control plane signs by it now.
func Signer(env *resource.Env, name string) (pki.KeyPair, error) {
	certificate, err := needCA(env, name)
	if err != nil {
		return pki.KeyPair{}, err
	}
	key, err := resource.ReadFile(env, CA{Name: name}.key().path)
	if err != nil {
		return pki.KeyPair{}, err
	}
	return pki.ParseCA(certificate, key)
}
