package credential

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// part is one of the files of a resource that has several, such as a key; owned by root. What is observed of it bears
// its name: "key.mode".
type part struct {
	name string
	path string
	mode fs.FileMode
}

// partFields are what is remembered of a part, as a File observes it.
var partFields = [...]string{"type", "mode", "owner", "digest", "target"}

// observe adds to what was observed, and gives the content; none if there is no file, or none behind a link. A
// directory in its place blocks.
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
		o.Blocked = fmt.Sprintf("%s is a %s; move it away if nobody needs it", p.path, t)
		return nil, nil
	}
	return resource.ReadIfThere(env, p.path)
}

// was is what was observed of the part alone.
func (p part) was(o resource.Observed) resource.Observed {
	if o.Value(p.name+".type") == "" {
		return resource.Observed{State: resource.Absent}
	}
	was := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for _, field := range partFields {
		was.Values[field] = o.Value(p.name + "." + field)
	}
	return was
}

// changes compares type, mode and owner of a part that is there.
func (p part) changes(o resource.Observed) []resource.Change {
	was := p.was(o)
	if was.State == resource.Absent {
		return nil
	}
	changes := files.File{Path: p.path, Mode: p.mode, Digest: was.Value("digest")}.Diff(was)
	for i := range changes {
		changes[i].What += " of the " + p.name
	}
	return changes
}

// write replaces it, but for its attributes if it has the content already. A link becomes a file.
func (p part) write(ctx context.Context, env *resource.Env, o resource.Observed, content []byte) error {
	f := files.NewFile(p.path, string(content))
	f.Mode, f.Secret = p.mode, true
	if len(f.Diff(p.was(o))) == 0 {
		return nil
	}
	return f.Apply(ctx, env, p.was(o))
}

// undo restores what was there.
func (p part) undo(env *resource.Env, previous resource.Observed) error {
	return files.PutBack(env, p.path, p.was(previous))
}
