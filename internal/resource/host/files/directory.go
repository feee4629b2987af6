package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// Directory ensures that a directory exists. A symlink to a directory is accepted too, because users move large
// directories elsewhere; its mode and owner are then left alone.
type Directory struct {
	Path string `json:"path"`
	// Mode holds the permission bits. The default is 0755. fs.ModeSetgid is applied but not compared.
	Mode fs.FileMode `json:"mode,omitempty"`
	// Owner and Group are names. The default is root.
	Owner string `json:"owner,omitempty"`
	Group string `json:"group,omitempty"`
	// Purge makes Undo delete the directory's contents, provided the directory was originally missing or empty.
	// Otherwise the contents are kept, and the directory is removed only if it is empty. In the data directory
	// of a container runtime or of etcd, only that program's own entries count as contents.
	Purge bool `json:"purge,omitempty"`
	// KubeletRoot limits Purge to the entries that a kubelet creates.
	KubeletRoot bool `json:"kubeletRoot,omitempty"`
}

// ID identifies the directory by its path.
func (d Directory) ID() resource.ID { return resource.ID{Kind: "directory", Name: d.Path} }

func (d Directory) mode() fs.FileMode { return cmp.Or(d.Mode, 0o755) }

// wasEmpty is the key of the observed value that marks an existing directory as empty. It is set only with Purge.
const wasEmpty = "empty"

// EmptyDirectory returns an original state for which Undo purges a directory, but keeps the directory itself.
func EmptyDirectory() resource.Observed {
	return resource.Observed{State: resource.Present, Values: map[string]string{wasEmpty: "yes"}}
}

// Observe inspects the directory. If the directory is missing, Observe also records its topmost missing ancestor, which
// Undo removes with it. With Purge, it marks an existing directory as empty if none of its entries is of a kind that
// Purge deletes. Only then may Undo delete such entries, because they must have been added later.
func (d Directory) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	info, err := env.Files.Stat(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		first, err := firstMissing(env, d.Path)
		return resource.Observed{State: resource.Absent, Values: map[string]string{"missing": first}}, err
	}
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{"type": TypeName(info.Type),
		"mode": ModeName(info.Mode), "owner": info.Owner + ":" + info.Group}}
	switch {
	case info.Type&fs.ModeDir != 0 && !d.Purge: // the entries do not matter
	case info.Type&fs.ModeDir != 0:
		entries, err := env.Files.List(d.Path)
		if err != nil {
			return resource.Observed{}, err
		}
		if !slices.ContainsFunc(entries, d.Purges) {
			o.Values[wasEmpty] = "yes"
		}
	case info.Type&fs.ModeSymlink != 0:
		o.Values["target"] = info.Link
		entries, err := env.Files.List(d.Path) // follows the symlink
		switch {
		case err != nil:
			o.Blocked = fmt.Sprintf(
				"%s is a symlink to %s, which is not a directory; create the directory, or remove the symlink", d.Path,
				info.Link)
		case d.Purge && !slices.ContainsFunc(entries, d.Purges):
			o.Values[wasEmpty] = "yes"
		}
	default:
		o.Blocked = fmt.Sprintf("%s is a %s, not a directory; move it away if it is not needed", d.Path,
			TypeName(info.Type))
	}
	return o, nil
}

// lostAndFound is the directory that ext4 creates in the root of every file system. It does not count as content.
const lostAndFound = "lost+found"

// firstMissing returns the topmost missing directory on the way to a missing path.
func firstMissing(env *resource.Env, missing string) (string, error) {
	for above := path.Dir(missing); above != "/"; above = path.Dir(above) {
		switch _, err := env.Files.Stat(above); {
		case err == nil:
			return missing, nil
		case !errors.Is(err, fs.ErrNotExist):
			return "", err
		}
		missing = above
	}
	return missing, nil
}

// Diff compares type, mode and owner.
func (d Directory) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		return []resource.Change{resource.Creation()}
	}
	if o.Value("type") != "directory" {
		return nil // a symlink to a directory, or blocked
	}

	var changes []resource.Change
	if want := ModeName(d.mode()); o.Value("mode") != want {
		changes = append(changes, resource.Change{What: "mode", Old: o.Value("mode"), New: want})
	}
	if want := cmp.Or(d.Owner, "root") + ":" + cmp.Or(d.Group, "root"); o.Value("owner") != want {
		changes = append(changes, resource.Change{What: "owner", Old: o.Value("owner"), New: want})
	}
	return changes
}

// Apply creates the directory, or sets its mode and owner.
func (d Directory) Apply(_ context.Context, env *resource.Env, o resource.Observed) error {
	a := resource.Attributes{Mode: d.mode(), Owner: d.Owner, Group: d.Group}
	if o.State == resource.Absent {
		return env.Files.Mkdir(d.Path, a)
	}
	return env.Files.SetAttributes(d.Path, a)
}

// Undo removes the directory if it did not exist before. Otherwise it restores the mode and owner and, with Purge,
// empties a directory that was originally empty.
func (d Directory) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	if previous.State == resource.Absent {
		if d.Purge {
			if err := d.purge(env, env.Files.RemoveAll); err != nil {
				return err
			}
		}
		topmostCreated := cmp.Or(previous.Value("missing"), d.Path)
		return RemoveEmpty(env, d.Path, topmostCreated)
	}

	if err := d.Empty(ctx, env, previous); err != nil {
		return err
	}
	// Apply leaves the mode and owner of a symlink alone.
	if previous.Value("type") != "directory" {
		return nil
	}

	mode, err := strconv.ParseUint(previous.Value("mode"), 8, 32)
	if err != nil {
		return fmt.Errorf("the recorded original state of %s has the invalid mode %q", d.Path, previous.Value("mode"))
	}

	owner, group, _ := strings.Cut(previous.Value("owner"), ":")
	err = env.Files.SetAttributes(d.Path, resource.Attributes{Mode: fs.FileMode(mode), Owner: owner, Group: group})
	if errors.Is(err, fs.ErrNotExist) {
		return nil // already removed
	}
	return err
}

// Empty deletes the directory's contents if Purge is set and the directory originally existed and was empty.
func (d Directory) Empty(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if !d.Purge || previous.Value(wasEmpty) == "" {
		return nil
	}
	return d.purge(env, env.Files.Clear)
}

// purge deletes the entries that belong to the directory's program, and keeps the user's other data. If there is
// nothing to keep, it calls deleteAll with the directory instead.
func (d Directory) purge(env *resource.Env, deleteAll func(dir string) error) error {
	if d.ownEntries() == nil { // all entries may be deleted
		return deleteAll(d.Path)
	}

	names, err := resource.ListIfExists(env, d.Path)
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(slices.Clone(names),
		func(name string) bool { return d.Purges(name) || name == lostAndFound })
	if len(kept) == 0 {
		return deleteAll(d.Path)
	}
	env.ReportProgress("keeping other data in " + d.Path + ": " + words.Join(kept, 5))

	for _, name := range names {
		if !d.Purges(name) {
			continue
		}
		if err := env.Files.RemoveAll(path.Join(d.Path, name)); err != nil {
			return err
		}
	}
	return nil
}

// RemoveEmpty removes dir and its ancestors up to and including top. It stops at the first directory that is not empty.
func RemoveEmpty(env *resource.Env, dir, top string) error {
	for ; ; dir = path.Dir(dir) {
		entries, err := env.Files.List(dir)
		switch {
		case errors.Is(err, fs.ErrNotExist): // already gone; continue with its parent
		case err != nil:
			return err
		case len(entries) > 0:
			return nil
		default:
			if err := env.Files.Remove(dir); err != nil {
				return err
			}
		}

		if dir == top || dir == "/" {
			return nil
		}
	}
}
