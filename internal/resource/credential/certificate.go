// Package credential is what can be true of the keys of a machine, and of what is signed for them: CAs, certificates,
// kubeconfigs, and how its kubelet joins.
package credential

import (
	"context"

	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
)

// Certificate is a certificate with its key, which is made on the machine: Path.crt and Path.key. It is renewed when it
// does not say what it shall, when another CA lies below PKIDir than the one that signed it, and when less than a third
// of its time is left.
type Certificate struct {
	// Path without its ending: "/etc/kubernetes/pki/apiserver".
	Path string `json:"path"`
	// Request is what it says.
	Request pki.Request `json:"request"`
}

// ID is the path.
func (c Certificate) ID() resource.ID { return resource.ID{Kind: "certificate", Name: c.Path} }

// Requested is what it says.
func (c Certificate) Requested() pki.Request { return c.Request }

func (c Certificate) key() part { return part{"key", c.Path + ".key", 0o600} }

func (c Certificate) crt() part { return part{"certificate", c.Path + ".crt", 0o644} }

// Keeps are what certificate and key held before.
func (c Certificate) Keeps() []string { return []string{c.crt().path, c.key().path} }

// Observe reads both. On a machine that has neither, the CA may be missing, too: that is there by the time it is
// needed.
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
	if o.Value("problem") == "" && c.Request.Trust != "" && !pki.HasChain(certificate, []byte(c.Request.Chain)) {
		o.Values["problem"] = "it comes with another chain now"
	}
	return o, err
}

// Diff says why it is re-created.
func (c Certificate) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent:
		return []resource.Change{{What: "present", Old: "absent", New: "present"}}
	case o.Value("problem") != "":
		return []resource.Change{{What: "renewed", Why: o.Value("problem")}}
	}
	return append(c.crt().changes(o), c.key().changes(o)...)
}

// Apply re-creates both if they are not as they shall be. The certificate is written last: interrupted before, it does
// not fit its key, and both are made again.
func (c Certificate) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	var certificate, key []byte
	var err error
	if o.State == resource.Absent || o.Value("problem") != "" {
		certificate, key, err = certify(ctx, env, c.ID(), c.Request)
	} else if certificate, err = resource.ReadIfThere(env, c.crt().path); err == nil {
		key, err = resource.ReadIfThere(env, c.key().path)
	}
	if err != nil {
		return err
	}
	if err := c.key().write(ctx, env, o, key); err != nil {
		return err
	}
	return c.crt().write(ctx, env, o, certificate)
}

// Undo restores what was there.
func (c Certificate) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if err := c.crt().undo(env, previous); err != nil {
		return err
	}
	return c.key().undo(env, previous)
}
