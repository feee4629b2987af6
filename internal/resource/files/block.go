package files

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Block is some lines in a text file that belongs to the user: /etc/hosts. They stand between two comments, and the
// rest stays as it is.
type Block struct {
	Path string `json:"path"`
	// Name tells apart the blocks of a file: "# BEGIN kubewright NAME".
	Name string `json:"name"`
	// Text is its lines.
	Text string `json:"text"`
	// Last keeps it at the end of a file in which later lines win.
	Last bool `json:"last,omitempty"`
	// Once is what has to answer before they are written; nil if nothing has to.
	Once *systemd.HTTPAnswers `json:"once,omitempty"`
}

// HostsBlocks are a block in /etc/hosts, and the same in the template of which cloud-init rewrites that file at each
// boot; template is the path, or empty where it does not.
func HostsBlocks(b Block, template string) []resource.Resource {
	b.Path = "/etc/hosts"
	if template == "" {
		return []resource.Resource{b}
	}
	return []resource.Resource{b, Block{Path: template, Name: b.Name, Text: b.Text}}
}

const (
	// onceTime is how long a block waits for what has to answer before: an API server may be starting in the same run.
	onceTime = 2 * time.Minute
	// oncePause is between asking and asking again.
	oncePause = 200 * time.Millisecond
)

// ID is the file's path and its name.
func (b Block) ID() resource.ID { return resource.ID{Kind: "block", Name: b.Path + " " + b.Name} }

// How the lines before and after a block begin; its name follows.
const (
	BlockBegin = "# BEGIN kubewright "
	BlockEnd   = "# END kubewright "
)

func (b Block) begin() string { return BlockBegin + b.Name + "\n" }

func (b Block) end() string { return BlockEnd + b.Name + "\n" }

// whole is the block with its comments.
func (b Block) whole() string {
	text := b.Text
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return b.begin() + text + b.end()
}

// cut splits a text at the block. Of several of its name it is the first; the others are taken out of what is after it.
func (b Block) cut(text string) (before, block, after string, err error) {
	start := lineIndex(text, b.begin())
	if start < 0 {
		if lineIndex(text, b.end()) >= 0 {
			err = b.damaged(b.end(), b.begin())
		}
		return text, "", "", err
	}
	length := lineIndex(text[start:], b.end())
	if length < 0 {
		return text, "", "", b.damaged(b.begin(), b.end())
	}
	stop := min(start+length+len(b.end()), len(text)) // the last line of a file may have no end
	before, block = text[:start], text[start:stop]
	rest, _, more, err := b.cut(text[stop:])
	return before, block, rest + more, err
}

func (b Block) damaged(has, lacks string) error {
	return resource.BlockedError{
		Reason: fmt.Sprintf("%s has the line %q without %q; restore that, or remove what is left of the block",
			b.Path, strings.TrimSpace(has), strings.TrimSpace(lacks))}
}

// lineIndex is where a line starts in a text, or -1. The line ends in a newline, which the text may lack at its end.
func lineIndex(text, line string) int {
	for at := 0; at < len(text); {
		length := strings.IndexByte(text[at:], '\n') + 1
		if length == 0 {
			length = len(text) - at
		}
		if strings.TrimSuffix(text[at:at+length], "\n")+"\n" == line {
			return at
		}
		at += length
	}
	return -1
}

// into is a text with the block in its place, or at the end.
func (b Block) into(text string) (string, error) {
	before, block, after, err := b.cut(text)
	if err != nil {
		return "", err
	}
	if b.Last {
		before, block, after = before+after, "", ""
	}
	if block == "" && before != "" && !strings.HasSuffix(before, "\n") {
		before += "\n"
	}
	return before + b.whole() + after, nil
}

// Observe reads the file.
func (b Block) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	f, err := ReadText(env, b.Path)
	if err != nil {
		return resource.Observed{}, err
	}
	before, block, after, err := b.cut(f.Text)
	if err != nil {
		return resource.Observed{State: resource.Present, Blocked: err.Error()}, nil
	}
	o := resource.Observed{State: resource.Absent, Values: map[string]string{"file": "present"}}
	if !f.Present {
		o.Values["file"] = "absent"
	}
	if f.Text != "" && !strings.HasSuffix(f.Text, "\n") {
		o.Values["last line"] = "without end"
	}
	if block != "" {
		o.State = resource.Present
		o.Values["digest"] = resource.DigestOf([]byte(block))
		if strings.Contains(after, b.begin()) {
			o.Values["digest"] = "several"
		} else if b.Last && after != "" {
			o.Values["digest"] = "not last"
		}
	}
	if before+b.whole()+after != f.Text || b.Last && after != "" {
		f.Observe(&o)
	}
	return o, nil
}

// Diff shows the lines of the file that change.
func (b Block) Diff(o resource.Observed) []resource.Change {
	want := resource.DigestOf([]byte(b.whole()))
	if o.State == resource.Present && o.Value("digest") == want {
		return nil
	}
	c := resource.Change{What: "content"}
	if updated, err := b.into(o.Text); err == nil {
		c.Lines = resource.DiffLines(o.Text, updated)
	}
	return []resource.Change{c}
}

// wait waits until what has to answer does.
func (b Block) wait(ctx context.Context, env *resource.Env) error {
	why, err := resource.Patiently(ctx, env, oncePause, onceTime, func(ctx context.Context) (string, error) {
		return b.Once.Check(ctx, env)
	})
	if err == nil && why != "" {
		err = fmt.Errorf("%s is left as it is, since nobody may be led where nothing answers: after %s, %s", b.Path,
			onceTime, why)
	}
	return err
}

// Apply puts it into the file.
func (b Block) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if b.Once != nil {
		if err := b.wait(ctx, env); err != nil {
			return err
		}
	}
	f, err := ReadText(env, b.Path)
	if err != nil {
		return err
	}
	text, err := b.into(f.Text)
	if err != nil {
		return err
	}
	return f.Write(env, text)
}

// Undo takes it out of the file. A file that it made goes with it, unless somebody wrote more into it.
func (b Block) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	f, err := ReadText(env, b.Path)
	if err != nil || !f.Present {
		return err
	}
	before, block, after, err := b.cut(f.Text)
	if err != nil {
		return err
	}
	if block == "" {
		return nil
	}
	if previous.Value("last line") != "" && after == "" {
		before = strings.TrimSuffix(before, "\n")
	}
	if before+after == "" && previous.Value("file") == "absent" {
		return env.Files.Remove(f.path)
	}
	return f.Write(env, before+after)
}
