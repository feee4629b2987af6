package credential

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// authorityPath is where the certificate of a CA lies.
func authorityPath(name string) string { return PKIDir + "/" + name + ".crt" }

// needCA is the certificate of a CA that has to be there by now.
func needCA(env *resource.Env, name string) ([]byte, error) {
	authority, err := resource.ReadIfThere(env, authorityPath(name))
	if err == nil && authority == nil {
		err = fmt.Errorf("there is no CA %s on the machine; it has to be put there first", authorityPath(name))
	}
	return authority, err
}

// trusted are the certificates of a CA as a rotation has them, or else as the machine does; nil if it has none.
func trusted(env *resource.Env, name, trust string) ([]byte, error) {
	if trust != "" {
		return []byte(trust), nil
	}
	return resource.ReadIfThere(env, authorityPath(name))
}

// certificateProblem is why a certificate is not what it shall be; nothing if it is.
func certificateProblem(env *resource.Env, certificate, key []byte, r pki.Request) (string, error) {
	authority, err := trusted(env, r.CA, r.Trust)
	switch {
	case err != nil:
		return "", err
	case authority == nil:
		return fmt.Sprintf("there is no %s to check it with", authorityPath(r.CA)), nil
	}
	return pki.Problem(certificate, key, authority, r, env.Kernel.Now()), nil
}

// certify makes a key, and has the certificate of a resource made for it. Nothing is written yet.
func certify(ctx context.Context, env *resource.Env, of resource.ID, r pki.Request) (
	certificate, key []byte, err error,
) {
	if _, err := needCA(env, r.CA); err != nil {
		return nil, nil, err
	}
	if key, err = pki.NewKey(r.Algorithm); err != nil {
		return nil, nil, err
	}
	request, err := pki.NewRequest(key)
	if err != nil {
		return nil, nil, err
	}
	if certificate, err = env.Sign(ctx, of, request); err != nil {
		return nil, nil, fmt.Errorf("having the certificate of %s signed: %w", r.CommonName, err)
	}
	switch why, err := certificateProblem(env, certificate, key, r); {
	case err != nil:
		return nil, nil, err
	case why != "":
		return nil, nil, fmt.Errorf("the certificate signed for %s is invalid: %s", r.CommonName, why)
	}
	return certificate, key, nil
}
