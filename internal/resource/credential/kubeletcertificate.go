package credential

import (
	"bytes"
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// KubeletCertificate is that a kubelet's client or serving certificate, if it has one, is of the CA that signs.
// Kubelets renew theirs in time, but not because a CA changed; and one that missed a rotation can ask for none.
type KubeletCertificate struct {
	// Request has Trust, and is for a server or for a client.
	Request pki.Request `json:"request"`
}

func (k KubeletCertificate) use() string {
	if k.Request.Server {
		return "server"
	}
	return "client"
}

// ID is its use.
func (k KubeletCertificate) ID() resource.ID {
	return resource.ID{Kind: "kubelet-certificate", Name: k.use()}
}

// Requested is what it says.
func (k KubeletCertificate) Requested() pki.Request { return k.Request }

// Observe finds whether it is "outdated".
func (k KubeletCertificate) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	pair, err := resource.ReadIfThere(env, kubeletPair(k.use(), "current"))
	o := resource.Observed{State: resource.Present}
	if pair != nil && !pki.SignedByFirst(pair, []byte(k.Request.Trust)) {
		o.Values = map[string]string{"outdated": "yes"}
	}
	return o, err
}

// Diff says that it is renewed.
func (k KubeletCertificate) Diff(o resource.Observed) []resource.Change {
	if o.Value("outdated") == "" {
		return nil
	}
	return []resource.Change{{What: "renewed", Why: pki.Superseded}}
}

// Apply makes a new one.
func (k KubeletCertificate) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return newKubeletPair(ctx, env, k.ID(), k.use(), k.Request)
}

// Undo leaves it: it is the kubelet's, and goes with its directory.
func (KubeletCertificate) Undo(context.Context, *resource.Env, resource.Observed) error { return nil }

func kubeletPair(use, version string) string {
	return kubeletPKIDir + "/kubelet-" + use + "-" + version + ".pem"
}

// newKubeletPair makes one as the kubelet's own store does (Update of client-go/util/certificate of v0.37.1):
// certificate and key in one file that is named after the time, and a link to it.
func newKubeletPair(ctx context.Context, env *resource.Env, of resource.ID, use string, r pki.Request) error {
	certificate, key, err := certify(ctx, env, of, r)
	if err != nil {
		return err
	}
	pair, content := kubeletPair(use, env.Kernel.Now().Format(pairTime)), slices.Concat(certificate, key)
	if err := env.Files.Write(pair, resource.Attributes{Mode: 0o600}, bytes.NewReader(content)); err != nil {
		return err
	}
	return env.Files.Link(pair, kubeletPair(use, "current"))
}
