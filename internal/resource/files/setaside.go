package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// SetAside is that a directory or file is not where it was: it lies beside, under a name that ends with when that was
// done, and is never deleted. It is for data that must not be used any more, and that somebody may still want.
type SetAside struct {
	Path string `json:"path"`
	// Unless is a directory in it: while that holds something, all stays where it is.
	Unless string `json:"unless,omitempty"`
}

// Aside is between the name that a directory had and the time, which is written as AsideTime.
const (
	Aside     = ".aside-"
	AsideTime = "20060102-150405"
)

// ID is the path.
func (d SetAside) ID() resource.ID { return resource.ID{Kind: "set-aside", Name: d.Path} }

// Observe finds whether something is "there" that has to go. It is Present whatever it finds.
func (d SetAside) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	there, err := d.there(env)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present}
	if there {
		o.Values = map[string]string{"there": "yes"}
	}
	return o, nil
}

func (d SetAside) there(env *resource.Env) (bool, error) {
	if is, err := env.Files.Stat(d.Path); err == nil && !is.Type.IsDir() && d.Unless == "" {
		return true, nil
	}
	holds, err := holdsSomething(env, d.Path)
	if err != nil || !holds || d.Unless == "" {
		return holds, err
	}
	used, err := holdsSomething(env, path.Join(d.Path, d.Unless))
	return !used, err
}

func holdsSomething(env *resource.Env, dir string) (bool, error) {
	names, err := env.Files.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("listing %s: %w", dir, err)
	}
	return len(names) > 0, nil
}

// Diff says where it goes.
func (d SetAside) Diff(o resource.Observed) []resource.Change {
	if o.Value("there") == "" {
		return nil
	}
	return []resource.Change{{What: "data", Old: d.Path, New: d.Path + Aside + "TIME",
		Why: "it must not be used any more, and is kept"}}
}

// Apply gives it another name.
func (d SetAside) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	to := strings.TrimSuffix(d.Path, "/") + Aside + env.Kernel.Now().UTC().Format(AsideTime)
	if err := env.Files.Move(d.Path, to); err != nil {
		return fmt.Errorf("setting %s aside as %s: %w", d.Path, to, err)
	}
	return nil
}
