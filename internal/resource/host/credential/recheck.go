package credential

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// Recheck implements resource.Rechecked. It accepts a certificate that is only due for renewal.
func (c Certificate) Recheck(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := c.Observe(ctx, env)
	if err != nil || o.Value("problem") == "" {
		return o, err
	}
	certificate, certificateErr := resource.ReadIfExists(env, c.crt().path)
	key, keyErr := resource.ReadIfExists(env, c.key().path)
	if certificateErr == nil && keyErr == nil && isUsable(env, certificate, key, c.Request) {
		delete(o.Values, "problem")
	}
	return o, nil
}

// Recheck implements resource.Rechecked. It accepts a certificate that is only due for renewal.
func (k Kubeconfig) Recheck(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := k.Observe(ctx, env)
	if err != nil || o.Value("problem") == "" {
		return o, err
	}
	if certificate, key, err := k.pair(env); err == nil && isUsable(env, certificate, key, k.Request) {
		delete(o.Values, "problem")
	}
	return o, nil
}

// isUsable reports whether a certificate is valid under the host's CA. It ignores the rest of the request, because a
// recorded request can be older than a renewal or a CA rotation.
func isUsable(env *resource.Env, certificate, key []byte, r pki.Request) bool {
	authority, err := resource.ReadIfExists(env, authorityPath(r.CA))
	return err == nil && pki.Invalid(certificate, key, authority, r.CommonName, env.Kernel.Now()) == ""
}
