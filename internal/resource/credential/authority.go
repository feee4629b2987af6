package credential

import (
	"context"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/rotation"
)

// PKIDir is where a machine has keys and certificates, as kubeadm has them.
const PKIDir = rotation.PKIDir

// CA is the certificate of a CA, with its key on those that sign by it: PKIDir/NAME.crt and NAME.key. One that is there
// already is replaced only in a rotation.
type CA struct {
	// Name is that of pki: "ca", "etcd/ca".
	Name string `json:"name"`
	// Certificate in PEM form.
	Certificate string `json:"certificate"`
	// Key says that its key belongs here, too. It is the secret "NAME.key".
	Key bool `json:"key,omitempty"`
	// Replaces are the digests of what its files held at earlier stages of rotations.
	Replaces []string `json:"replaces,omitempty"`
}

// ID is its name.
func (a CA) ID() resource.ID { return resource.ID{Kind: "authority", Name: a.Name} }

// Secrets is the key.
func (a CA) Secrets() []string {
	if !a.Key {
		return nil
	}
	return []string{a.Name + ".key"}
}

func (a CA) crt() part { return part{"certificate", authorityPath(a.Name), 0o644} }

func (a CA) key() part { return part{"key", PKIDir + "/" + a.Name + ".key", 0o600} }

// Keeps are the files whose permissions it may change; their directories go with them.
func (a CA) Keeps() []string {
	if !a.Key {
		return []string{a.crt().path}
	}
	return []string{a.crt().path, a.key().path}
}

// Observe reads it. Another CA, or the key of another, is for users to take away.
func (a CA) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent}
	if a.Key {
		key, err := a.key().observe(ctx, env, &o)
		if err != nil {
			return resource.Observed{}, err
		}
		if a.key().was(o).State == resource.Present && o.Blocked == "" {
			if _, err := pki.ParseCA([]byte(a.Certificate), key); err != nil && !a.outdated(&o, a.key(), key) {
				o.Blocked = fmt.Sprintf(
					"%s is not the key of the cluster's CA (%v). If the machine belongs to another cluster, reset it "+
						"there first; otherwise move the file away",
					a.key().path, err)
			}
		}
	}
	certificate, err := a.crt().observe(ctx, env, &o)
	if err != nil {
		return resource.Observed{}, err
	}
	if a.crt().was(o).State == resource.Present && o.Blocked == "" && !pki.Same(certificate, []byte(a.Certificate)) &&
		!a.outdated(&o, a.crt(), certificate) {
		o.Blocked = fmt.Sprintf(
			"%s is another CA (%s) than the cluster's (%s). If the machine belongs to another cluster, reset it "+
				"there first; otherwise move the file and its key away",
			a.crt().path, pki.Fingerprint(certificate), pki.Fingerprint([]byte(a.Certificate)))
	}
	return o, nil
}

// outdated notes that a part is of an earlier stage, if it is.
func (a CA) outdated(o *resource.Observed, p part, content []byte) bool {
	if !slices.Contains(a.Replaces, resource.DigestOf(content)) {
		return false
	}
	o.Values[p.name] = "outdated"
	return true
}

// Diff says what is missing, or outdated.
func (a CA) Diff(o resource.Observed) []resource.Change {
	if a.crt().was(o).State == resource.Absent {
		return []resource.Change{{What: "present", Old: "absent", New: "present"}}
	}
	changes := a.crt().changes(o)
	for _, p := range []part{a.crt(), a.key()} {
		if o.Value(p.name) != "" {
			changes = append(changes, resource.Change{What: p.name, Why: rotated})
		}
	}
	if !a.Key {
		return changes
	}
	if a.key().was(o).State == resource.Absent {
		return append(changes, resource.Change{What: "key", Old: "absent", New: "present"})
	}
	return append(changes, a.key().changes(o)...)
}

// Apply writes what is missing, the key first: who finds the certificate finds the key, too.
func (a CA) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if a.Key {
		key, err := resource.ReadIfThere(env, a.key().path)
		if err == nil && (key == nil || o.Value(a.key().name) != "") {
			key, err = a.askKey(ctx, env)
		}
		if err != nil {
			return err
		}
		if err := a.key().write(ctx, env, o, key); err != nil {
			return err
		}
	}
	certificate, err := resource.ReadIfThere(env, a.crt().path)
	if err != nil {
		return err
	}
	if certificate == nil || o.Value(a.crt().name) != "" {
		certificate = []byte(a.Certificate)
	}
	return a.crt().write(ctx, env, o, certificate)
}

// askKey is the key as the other control planes have it.
func (a CA) askKey(ctx context.Context, env *resource.Env) ([]byte, error) {
	key, err := env.Secret(ctx, a.ID(), a.Name+".key")
	if err != nil {
		return nil, fmt.Errorf("getting the key of the CA %s: %w", a.Name, err)
	}
	if _, err := pki.ParseCA([]byte(a.Certificate), key); err != nil {
		return nil, fmt.Errorf("the key of the CA %s that came is not its: %w", a.Name, err)
	}
	return key, nil
}

// Undo takes away what it wrote, and gives the rest its permissions back.
func (a CA) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if err := a.crt().undo(env, previous); err != nil || !a.Key {
		return err
	}
	return a.key().undo(env, previous)
}
