package credential

import (
	"bytes"
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// KubeletCertificate ensures that a kubelet's client or serving certificate, if it has one, was issued by the current
// signing CA. Kubelets renew their certificates before expiry, but not when the CA changes, and a kubelet that missed a
// CA rotation cannot request a new one. The certificate belongs to the kubelet, and is removed with its directory.
type KubeletCertificate struct {
	// Request has Trust set, and describes either a serving or a client certificate.
	Request pki.Request `json:"request"`
	// Required also issues the certificate if the kubelet has none, or an expired one.
	Required bool `json:"required,omitempty"`
}

func (k KubeletCertificate) use() string {
	if k.Request.Server {
		return "server"
	}
	return "client"
}

// ID is named after the usage: "server" or "client".
func (k KubeletCertificate) ID() resource.ID {
	return resource.ID{Kind: "kubelet-certificate", Name: k.use()}
}

// Requested implements resource.Certified.
func (k KubeletCertificate) Requested() pki.Request { return k.Request }

// Observe records whether the certificate is "outdated". A required certificate that is unusable is Absent.
func (k KubeletCertificate) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	pair, err := resource.ReadIfExists(env, kubeletPair(k.use(), "current"))
	if k.Required && pki.Invalid(pair, pair, []byte(k.Request.Trust), k.Request.CommonName, env.Kernel.Now()) != "" {
		return resource.Observed{State: resource.Absent}, err
	}
	o := resource.Observed{State: resource.Present}
	if pair != nil && !pki.SignedByFirst(pair, []byte(k.Request.Trust)) {
		o.Values = map[string]string{"outdated": "yes"}
	}
	return o, err
}

// Diff reports the renewal.
func (k KubeletCertificate) Diff(o resource.Observed) []resource.Change {
	if k.Required && o.State == resource.Absent {
		return []resource.Change{resource.Creation()}
	}
	return resource.ChangeIf(o.Value("outdated") != "", resource.Change{What: "renewed", Why: pki.Superseded})
}

// Apply issues a new certificate.
func (k KubeletCertificate) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return newKubeletPair(ctx, env, k.ID(), k.use(), k.Request)
}

func kubeletPair(use, version string) string {
	return kubeletPKIDir + "/kubelet-" + use + "-" + version + ".pem"
}

// newKubeletPair stores a new certificate as the kubelet does (Update in client-go/util/certificate, v0.37.1): the
// certificate and key in one timestamped file, and a link to that file.
func newKubeletPair(ctx context.Context, env *resource.Env, of resource.ID, use string, r pki.Request) error {
	certificate, key, err := certify(ctx, env, of, r)
	if err != nil {
		return err
	}
	pair := kubeletPair(use, env.Kernel.Now().Format(pairTime))
	content := slices.Concat(certificate, key)
	if err := env.Files.Write(pair, resource.Attributes{Mode: 0o600}, bytes.NewReader(content)); err != nil {
		return err
	}
	return env.Files.Link(pair, kubeletPair(use, "current"))
}
