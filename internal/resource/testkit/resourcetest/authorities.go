package resourcetest

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// Year is the validity period of test certificates.
const Year = 365 * 24 * time.Hour

// Ours returns the CA of the cluster to which test machines belong.
var Ours = sync.OnceValue(NewCA)

// NewCA returns a different CA with the same name.
func NewCA() pki.KeyPair {
	ca, err := pki.NewCA("kubernetes", pki.ECDSAP256, 10*Year, time.Now().Add(-2*Year))
	if err != nil {
		panic(err)
	}
	return ca
}

// Signer returns an Env.Sign function that signs a resource's certificate with Ours.
func Signer(r resource.Resource) func(context.Context, resource.ID, []byte) ([]byte, error) {
	return func(_ context.Context, of resource.ID, request []byte) ([]byte, error) {
		c, ok := r.(resource.Certified)
		if !ok || of != r.ID() {
			return nil, fmt.Errorf("%s does not request a certificate", of)
		}
		return pki.Sign(Ours(), c.Requested(), request, time.Now())
	}
}

// secrets implements Env.Secret with the secrets that control plane nodes share.
func secrets(_ context.Context, _ resource.ID, name string) ([]byte, error) {
	switch name {
	case "ca.key":
		return Ours().Key, nil
	case "sa.key":
		return []byte(Shared), nil
	case "bootstrap-token":
		return []byte(Token), nil
	}
	return nil, fmt.Errorf("there is no secret %s", name)
}

// Pair returns a certificate and its key, issued by ca at the given time in the past.
func Pair(ca pki.KeyPair, r pki.Request, ago time.Duration) (certificate, key string) {
	k, err := pki.NewKey(r.Algorithm)
	if err != nil {
		panic(err)
	}
	csr, err := pki.NewRequest(k)
	if err != nil {
		panic(err)
	}
	c, err := pki.Sign(ca, r, csr, time.Now().Add(-ago))
	if err != nil {
		panic(err)
	}
	return string(c), string(k)
}

// Token is a bootstrap token for tests.
const Token = "abcdef.0123456789abcdef"

// Shared is the content of a shared file.
const Shared = "what control planes share"

// Paths of the kubelet's credentials.
const (
	KubeletConf = "/etc/kubernetes/kubelet.conf"
	KubeletPKI  = "/var/lib/kubelet/pki"
	CurrentPair = KubeletPKI + "/kubelet-client-current.pem"
)
