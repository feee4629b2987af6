package credential

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// authorityPath returns the path of a CA's certificate.
func authorityPath(name string) string { return PKIDir + "/" + name + ".crt" }

// needCA reads a CA certificate that must already be installed.
func needCA(env *resource.Env, name string) ([]byte, error) {
	authority, err := resource.ReadIfExists(env, authorityPath(name))
	if err == nil && authority == nil {
		err = fmt.Errorf("the CA certificate %s is missing on the host; it must be installed first", authorityPath(name))
	}
	return authority, err
}

// trusted returns the CA certificates to trust: those given by a CA rotation, or else the host's. It returns nil if the
// host has none.
func trusted(env *resource.Env, name, trust string) ([]byte, error) {
	if trust != "" {
		return []byte(trust), nil
	}
	return resource.ReadIfExists(env, authorityPath(name))
}

// certificateProblem returns the reason why a certificate must be renewed, or "" if there is none.
func certificateProblem(env *resource.Env, certificate, key []byte, r pki.Request) (string, error) {
	authority, err := trusted(env, r.CA, r.Trust)
	switch {
	case err != nil:
		return "", err
	case authority == nil:
		return fmt.Sprintf("it cannot be verified because %s is missing", authorityPath(r.CA)), nil
	}
	return pki.Problem(certificate, key, authority, r, env.Kernel.Now()), nil
}

// certify generates a key, requests a certificate for it on behalf of the resource requester, and verifies the result.
// It writes nothing.
func certify(ctx context.Context, env *resource.Env, requester resource.ID, r pki.Request) (
	certificate, key []byte, err error,
) {
	if _, err := needCA(env, r.CA); err != nil {
		return nil, nil, err
	}
	key, request, err := pki.NewKeyAndRequest(r.Algorithm)
	if err != nil {
		return nil, nil, err
	}
	if certificate, err = env.Sign(ctx, requester, request); err != nil {
		return nil, nil, fmt.Errorf("signing the certificate for %s: %w", r.CommonName, err)
	}

	switch why, err := certificateProblem(env, certificate, key, r); {
	case err != nil:
		return nil, nil, err
	case why != "":
		return nil, nil, fmt.Errorf("the certificate signed for %s is invalid: %s", r.CommonName, why)
	}
	return certificate, key, nil
}
