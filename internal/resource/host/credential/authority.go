package credential

import (
	"context"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// PKIDir is the directory of a host's keys and certificates, as in kubeadm.
const PKIDir = rotation.PKIDir

// CA installs a CA certificate as PKIDir/NAME.crt and, on hosts that sign with it, its key as NAME.key. An existing CA
// is replaced only during a CA rotation.
type CA struct {
	// Name is the CA's name in package pki: "ca", "etcd/ca".
	Name string `json:"name"`
	// Certificate is the CA certificate as PEM.
	Certificate string `json:"certificate"`
	// Key is set if the host also gets the private key, which is the secret "NAME.key".
	Key bool `json:"key,omitempty"`
	// Replaces lists the digests of the files' contents at earlier stages of CA rotations.
	Replaces []string `json:"replaces,omitempty"`
}

// ID is named after the CA.
func (a CA) ID() resource.ID { return resource.ID{Kind: "authority", Name: a.Name} }

// Secrets returns the name of the CA key, if the host needs it.
func (a CA) Secrets() []string {
	if !a.Key {
		return nil
	}
	return []string{a.Name + ".key"}
}

func (a CA) crt() part { return part{"certificate", authorityPath(a.Name), 0o644} }

func (a CA) key() part { return part{"key", PKIDir + "/" + a.Name + ".key", 0o600} }

// Keeps returns the files whose permissions Apply may change. Their directories are included implicitly.
func (a CA) Keeps() []string {
	if !a.Key {
		return []string{a.crt().path}
	}
	return []string{a.crt().path, a.key().path}
}

// Observe reads the certificate and key. A file from an earlier stage of a CA rotation is marked as outdated. If either
// belongs to another CA, the resource is blocked until the user removes the file.
func (a CA) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	if a.Key {
		if err := a.observeKey(ctx, env, &o); err != nil {
			return resource.Observed{}, err
		}
	}
	certificate, err := a.crt().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}

	differs := a.crt().observed(o).State == resource.Present && o.Blocked == "" &&
		!pki.Same(certificate, []byte(a.Certificate))
	if differs && !a.markIfOutdated(&o, a.crt(), certificate) {
		o.Blocked = fmt.Sprintf(
			"%s is a different CA (%s) from the cluster's (%s). If the host belongs to another cluster, reset it "+
				"from that cluster first; otherwise move the file and its key away",
			a.crt().path, pki.Fingerprint(certificate), pki.Fingerprint([]byte(a.Certificate)))
	}
	return o, nil
}

// observeKey adds the key file to o. If the key does not match the CA's certificate, observeKey marks it as outdated
// or, if it is not from an earlier stage of a CA rotation either, blocks the resource.
func (a CA) observeKey(ctx context.Context, env *resource.Env, o *resource.Observed) error {
	key, err := a.key().observe(ctx, env, o)
	if err != nil {
		return err
	}
	if a.key().observed(*o).State != resource.Present || o.Blocked != "" { // there is no key to check
		return nil
	}

	_, mismatch := pki.ParseCA([]byte(a.Certificate), key)
	if mismatch != nil && !a.markIfOutdated(o, a.key(), key) {
		o.Blocked = fmt.Sprintf(
			"%s is not the key of the cluster's CA (%v). If the host belongs to another cluster, reset it "+
				"from that cluster first; otherwise move the file away",
			a.key().path, mismatch)
	}
	return nil
}

// markIfOutdated reports whether a file is from an earlier stage of a CA rotation, and if so records that in o.
func (a CA) markIfOutdated(o *resource.Observed, p part, content []byte) bool {
	if !slices.Contains(a.Replaces, resource.DigestOf(content)) {
		return false
	}
	o.Values[p.name] = "outdated"
	return true
}

// isOutdated reports whether markIfOutdated has marked a file.
func isOutdated(o resource.Observed, p part) bool { return o.Value(p.name) != "" }

// Diff lists the missing and outdated files.
func (a CA) Diff(o resource.Observed) []resource.Change {
	if a.crt().observed(o).State == resource.Absent {
		return []resource.Change{resource.Creation()}
	}
	changes := a.crt().changes(o)
	for _, p := range []part{a.crt(), a.key()} {
		if isOutdated(o, p) {
			changes = append(changes, resource.Change{What: p.name, Why: rotated})
		}
	}

	if !a.Key { // this host does not get the CA's private key
		return changes
	}
	if a.key().observed(o).State == resource.Absent {
		return append(changes, resource.Change{What: "key", Old: "absent", New: "present"})
	}
	return append(changes, a.key().changes(o)...)
}

// Apply writes the missing and outdated files. It writes the key first, so that the key exists whenever the certificate
// does. A current file keeps its content, and only gets its mode and owner corrected.
func (a CA) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if a.Key {
		key, err := resource.ReadIfExists(env, a.key().path)
		if err == nil && (key == nil || isOutdated(o, a.key())) {
			key, err = a.fetchKey(ctx, env)
		}
		if err != nil {
			return err
		}
		if err := a.key().write(ctx, env, o, key); err != nil {
			return err
		}
	}

	certificate, err := resource.ReadIfExists(env, a.crt().path)
	if err != nil {
		return err
	}
	if certificate == nil || isOutdated(o, a.crt()) {
		certificate = []byte(a.Certificate)
	}
	return a.crt().write(ctx, env, o, certificate)
}

// fetchKey fetches the CA key that the control plane nodes share.
func (a CA) fetchKey(ctx context.Context, env *resource.Env) ([]byte, error) {
	key, err := env.Secret(ctx, a.ID(), a.Name+".key")
	if err != nil {
		return nil, fmt.Errorf("fetching the key of CA %s: %w", a.Name, err)
	}
	if _, err := pki.ParseCA([]byte(a.Certificate), key); err != nil {
		return nil, fmt.Errorf("the key received for CA %s does not match its certificate: %w", a.Name, err)
	}
	return key, nil
}

// Undo removes the files that Apply created, and restores the permissions of the others.
func (a CA) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if err := a.crt().undo(env, previous); err != nil || !a.Key {
		return err
	}
	return a.key().undo(env, previous)
}
