// Package credential contains the resources that manage a host's keys and certificates: CAs, certificates, kubeconfigs,
// and the credentials with which its kubelet joins the cluster.
package credential

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// Certificate is a certificate and its key, Path.crt and Path.key. The key is generated on the host. The certificate is
// renewed if it does not match Request, if it was not signed by the CA in PKIDir, or if less than a third of its
// lifetime remains.
type Certificate struct {
	// Path is the file name without extension: "/etc/kubernetes/pki/apiserver".
	Path string `json:"path"`
	// Request specifies the certificate's fields.
	Request pki.Request `json:"request"`
}

// ID is named after the path.
func (c Certificate) ID() resource.ID { return resource.ID{Kind: "certificate", Name: c.Path} }

// Requested implements resource.Certified.
func (c Certificate) Requested() pki.Request { return c.Request }

func (c Certificate) key() part { return part{"key", c.Path + ".key", 0o600} }

func (c Certificate) crt() part { return part{"certificate", c.Path + ".crt", 0o644} }

// Keeps returns the paths of the certificate and the key, so that their original contents are saved.
func (c Certificate) Keeps() []string { return []string{c.crt().path, c.key().path} }

// Observe reads the certificate and the key. If neither exists, the CA may be missing too; it is installed before Apply
// needs it. The value "problem" holds the reason for a renewal, if there is one.
func (c Certificate) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	key, err := c.key().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}

	certificate, err := c.crt().observe(ctx, env, &o)
	if err != nil || o.State == resource.Absent {
		return o, err
	}
	o.Values["problem"], err = certificateProblem(env, certificate, key, c.Request)
	// Trust and Chain describe the current stage of CA rotation. A request without Trust goes by the host's CA file
	// alone, so its chain is not compared.
	if o.Value("problem") == "" && c.Request.Trust != "" && !pki.HasChain(certificate, []byte(c.Request.Chain)) {
		o.Values["problem"] = "its certificate chain has changed"
	}
	return o, err
}

// Diff reports the creation or renewal of the certificate, with the reason.
func (c Certificate) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent:
		return []resource.Change{resource.Creation()}
	case o.Value("problem") != "":
		return []resource.Change{{What: "renewed", Why: o.Value("problem")}}
	}
	return append(c.crt().changes(o), c.key().changes(o)...)
}

// Apply creates a new key and certificate if needed. It writes the certificate last. After an interruption in between,
// the certificate does not match the key, so both are created again.
func (c Certificate) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	var certificate, key []byte
	var err error
	if o.State == resource.Absent || o.Value("problem") != "" {
		certificate, key, err = certify(ctx, env, c.ID(), c.Request)
	} else { // the pair is valid, so only the type, mode or owner of its files changes
		certificate, err = resource.ReadIfExists(env, c.crt().path)
		if err == nil {
			key, err = resource.ReadIfExists(env, c.key().path)
		}
	}
	if err != nil {
		return err
	}
	if err := c.key().write(ctx, env, o, key); err != nil {
		return err
	}
	return c.crt().write(ctx, env, o, certificate)
}

// Undo restores the original files.
func (c Certificate) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if err := c.crt().undo(env, previous); err != nil {
		return err
	}
	return c.key().undo(env, previous)
}
