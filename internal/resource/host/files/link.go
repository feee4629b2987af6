package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
)

// Link is a symbolic link.
type Link struct {
	Path string `json:"path"`
	// Target is the link's target. A relative target is resolved from the directory of Path.
	Target string `json:"target"`
	// MustExist requires the target to exist on the machine already, as for a time zone.
	MustExist bool `json:"mustExist,omitempty"`
	// Shared is the target's format, if other programs may replace the link with a copy that has their additions. Such
	// a copy is kept up to date with the target, which must come earlier in the same step.
	Shared additions.Format `json:"shared,omitempty"`
}

// ID identifies the link by its path.
func (l Link) ID() resource.ID { return resource.ID{Kind: "link", Name: l.Path} }

// Keeps returns the link's path, so that a file that it replaces is backed up.
func (l Link) Keeps() []string { return []string{l.Path} }

// Observe reads the link's target. The resource is blocked by a directory at its path and, with MustExist, by a missing
// target.
func (l Link) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	// Record a replaced file the way File does, but never show its content.
	o, err := File{Path: l.Path, Secret: true}.Observe(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	if o.Value("type") == "directory" {
		o.Blocked = fmt.Sprintf("%s is a directory; move it away if it is not needed", l.Path)
	}
	if l.Shared != "" && o.Value("type") == "file" && l.isCurrentCopy(env) {
		o.Values["copy"] = "current"
	}

	if l.MustExist {
		switch _, err := env.Files.Stat(l.resolve(l.Target)); {
		case errors.Is(err, fs.ErrNotExist):
			o.Blocked = fmt.Sprintf(
				"%s does not exist on this machine; correct the name, or install the package that provides it",
				l.Target)
		case err != nil:
			return resource.Observed{}, err
		}
	}
	return o, nil
}

// resolve returns the absolute path of a link target.
func (l Link) resolve(target string) string {
	if path.IsAbs(target) {
		return path.Clean(target)
	}
	return path.Join(path.Dir(l.Path), target)
}

// Diff compares the resolved targets, so relative and absolute forms are equivalent.
func (l Link) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent:
		return []resource.Change{{What: "target", New: l.Target}}
	case o.Value("copy") == "current":
		return nil
	case l.Shared != "" && o.Value("type") == "file":
		return []resource.Change{{What: "settings", Old: "other", New: "those of " + l.Target,
			Why: "a file has replaced the link; additions of other programs are kept"}}
	case o.Value("type") != "link":
		return []resource.Change{{What: "type", Old: o.Value("type"), New: "link to " + l.Target}}
	case l.resolve(o.Value("target")) != l.resolve(l.Target):
		return []resource.Change{{What: "target", Old: o.Value("target"), New: l.Target}}
	}
	return nil
}

// Apply creates or replaces the link. It writes a copy of a shared target instead if a link would lose additions.
func (l Link) Apply(_ context.Context, env *resource.Env, o resource.Observed) error {
	if l.Shared != "" {
		if content := l.copyWithAdditions(env, o); content != nil {
			mode := fs.FileMode(0o644)
			if isPrivate(o) { // the additions may be secret
				mode = privateMode
			}
			return env.Files.Write(l.Path, resource.Attributes{Mode: mode}, bytes.NewReader(content))
		}
	}
	return env.Files.Link(l.Target, l.Path)
}

// Undo restores the original file or link.
func (l Link) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return PutBack(env, l.Path, previous)
}
