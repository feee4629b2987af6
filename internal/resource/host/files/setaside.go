package files

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// SetAside renames a directory or file by appending a timestamp to its name, and never deletes it. It is for data that
// must no longer be used but that the user may still want.
type SetAside struct {
	Path string `json:"path"`
	// Unless names a subdirectory of Path. While that subdirectory is not empty, nothing is moved.
	Unless string `json:"unless,omitempty"`
}

// Aside separates the original name from the timestamp, whose format is AsideTime.
const (
	Aside     = ".aside-"
	AsideTime = "20060102-150405"
)

// ID identifies the resource by its path.
func (d SetAside) ID() resource.ID { return resource.ID{Kind: "set-aside", Name: d.Path} }

// Observe sets the value "there" if there is data to move. The state is always Present.
func (d SetAside) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	there, err := d.needsMove(env)
	if err != nil {
		return resource.Observed{}, err
	}
	o := resource.Observed{State: resource.Present}
	if there {
		o.Values = map[string]string{"there": "yes"}
	}
	return o, nil
}

// needsMove reports whether Path is a file or a non-empty directory, and d.Unless does not keep it in place.
func (d SetAside) needsMove(env *resource.Env) (bool, error) {
	if info, err := env.Files.Stat(d.Path); err == nil && !info.Type.IsDir() && d.Unless == "" {
		return true, nil
	}
	hasData, err := isNonEmptyDir(env, d.Path)
	if err != nil || !hasData || d.Unless == "" {
		return hasData, err
	}
	used, err := isNonEmptyDir(env, path.Join(d.Path, d.Unless))
	return !used, err
}

func isNonEmptyDir(env *resource.Env, dir string) (bool, error) {
	names, err := resource.ListIfExists(env, dir)
	if err != nil {
		return false, fmt.Errorf("listing %s: %w", dir, err)
	}
	return len(names) > 0, nil
}

// Diff reports the new name.
func (d SetAside) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("there") != "",
		resource.Change{What: "data", Old: d.Path, New: d.Path + Aside + "TIME",
			Why: "the data must no longer be used, but is kept"})
}

// Apply renames the directory or file.
func (d SetAside) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	to := strings.TrimSuffix(d.Path, "/") + Aside + env.Kernel.Now().UTC().Format(AsideTime)
	if err := env.Files.Move(d.Path, to); err != nil {
		return fmt.Errorf("renaming %s to %s: %w", d.Path, to, err)
	}
	return nil
}
