package containerd

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
)

// LoginCopies removes Kubewright's registry passwords from another program's backup of containerd's registry
// configuration. Spegel makes such a backup once and never updates it, so it would outlive a password and the cluster.
type LoginCopies struct {
	// Dir is the backup, which has a directory for each registry.
	Dir string `json:"dir"`
}

// ID is named after the directory.
func (c LoginCopies) ID() resource.ID { return resource.ID{Kind: "login-copies", Name: c.Dir} }

// cleaned returns the files that hold passwords, by path, with the content that remains without them.
func (c LoginCopies) cleaned(env *resource.Env) (map[string][]byte, error) {
	registries, err := resource.ListIfExists(env, c.Dir)
	if err != nil {
		return nil, err
	}

	cleaned := map[string][]byte{}
	for _, registry := range registries {
		file := path.Join(c.Dir, registry, "hosts.toml")
		content, err := resource.ReadFile(env, file)
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if rest, hadLogins := additions.WithoutLogins(content); hadLogins {
			cleaned[file] = rest
		}
	}
	return cleaned, nil
}

// Observe records the "files" that hold passwords.
func (c LoginCopies) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	cleaned, err := c.cleaned(env)
	if err != nil {
		return resource.Observed{}, err
	}
	names := strings.Join(slices.Sorted(maps.Keys(cleaned)), ", ")
	return resource.Observed{State: resource.Present, Values: map[string]string{"files": names}}, nil
}

// Diff names the files that hold passwords.
func (c LoginCopies) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("files") != "", resource.Change{What: "passwords", Old: "present", New: "absent",
		Why: "another program has copied them to " + o.Value("files"), Inert: true})
}

// Apply removes the passwords, and keeps the other settings.
func (c LoginCopies) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	cleaned, err := c.cleaned(env)
	if err != nil {
		return err
	}
	for file, rest := range cleaned {
		if err := env.Files.Write(file, resource.Attributes{Mode: 0o600}, bytes.NewReader(rest)); err != nil {
			return err
		}
	}
	return nil
}

// Undo removes the passwords that were copied since the last apply.
func (c LoginCopies) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return c.Apply(ctx, env, previous)
}

// Empty is like Undo, for a host on which Apply never ran.
func (c LoginCopies) Empty(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	return c.Apply(ctx, env, previous)
}
