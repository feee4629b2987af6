package credential

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// part is one root-owned file, such as a key, of a resource that has several files. Its observed values are prefixed
// with its name: "key.mode".
type part struct {
	name string
	path string
	mode fs.FileMode
}

// partFields are the values of a files.File observation that are kept for a part.
var partFields = [...]string{"type", "mode", "owner", "digest", "target"}

// observe records the file in o, with its name as a prefix of each value ("key.mode"), so that one observation can hold
// several files. It returns the content, or nil if the file is missing or a dangling link. A directory at the file's
// path blocks the resource.
func (p part) observe(ctx context.Context, env *resource.Env, o *resource.Observed) ([]byte, error) {
	f, err := files.File{Path: p.path, Secret: true}.Observe(ctx, env)
	if err != nil || f.State == resource.Absent {
		return nil, err
	}

	o.State = resource.Present
	if o.Values == nil {
		o.Values = map[string]string{}
	}
	for _, field := range partFields {
		if v := f.Value(field); v != "" {
			o.Values[p.name+"."+field] = v
		}
	}

	if t := f.Value("type"); t != "file" && t != "link" {
		o.Blocked = fmt.Sprintf("%s is a %s; move it away if it is not needed", p.path, t)
		return nil, nil
	}
	return resource.ReadIfExists(env, p.path)
}

// observed extracts the part's own observation from that of its resource.
func (p part) observed(o resource.Observed) resource.Observed {
	if o.Value(p.name+".type") == "" {
		return resource.Observed{State: resource.Absent}
	}
	was := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, field := range partFields {
		was.Values[field] = o.Value(p.name + "." + field)
	}
	return was
}

// changes compares the type, mode and owner of an existing part.
func (p part) changes(o resource.Observed) []resource.Change {
	was := p.observed(o)
	if was.State == resource.Absent {
		return nil
	}
	changes := files.File{Path: p.path, Mode: p.mode, Digest: was.Value("digest")}.Diff(was)
	for i := range changes {
		changes[i].What += " of the " + p.name
	}
	return changes
}

// write replaces the file, or only fixes its attributes if the content already matches. A link is replaced by a regular
// file.
func (p part) write(ctx context.Context, env *resource.Env, o resource.Observed, content []byte) error {
	f := files.NewFile(p.path, string(content))
	f.Mode = p.mode
	f.Secret = true
	if len(f.Diff(p.observed(o))) == 0 {
		return nil
	}
	return f.Apply(ctx, env, p.observed(o))
}

// undo restores the original file.
func (p part) undo(env *resource.Env, previous resource.Observed) error {
	return files.PutBack(env, p.path, p.observed(previous))
}
