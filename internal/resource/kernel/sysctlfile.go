package kernel

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// SysctlFile is a file of sysctl.d(5): the values of kernel parameters after a boot. It says nothing of those that are
// to have at least a value and have more now: the kernel or another file gave it to them and will again, and a line
// here would lower it. Should that be gone after a boot, Sysctl finds the value too low and raises it, and from then on
// the line is here. So what a line says depends on nothing but the values that run.
type SysctlFile struct {
	Path string `json:"path"`
	// Header are the first lines, each a comment.
	Header     string       `json:"header,omitempty"`
	Parameters []SysctlLine `json:"parameters"`
}

// SysctlLine is a kernel parameter in a file.
type SysctlLine struct {
	Name    string `json:"name"` // as Sysctl has it
	Value   string `json:"value"`
	AtLeast bool   `json:"atLeast,omitempty"` // as Sysctl has it
	// Optional says that it is no fault at boot if it cannot be set.
	Optional bool `json:"optional,omitempty"`
	// Why is a sentence for the comment above it.
	Why string `json:"why,omitempty"`
}

// ID is its path.
func (s SysctlFile) ID() resource.ID { return resource.ID{Kind: "sysctl-file", Name: s.Path} }

// Keeps is what the file held before.
func (s SysctlFile) Keeps() []string { return []string{s.Path} }

// hasMore is the value that names the parameters of which the machine has more.
const hasMore = "has more"

// file is what it is, without the parameters that the machine has more of.
func (s SysctlFile) file(more []string) files.File {
	var text strings.Builder
	text.WriteString(s.Header)
	for _, p := range s.Parameters {
		text.WriteString("\n")
		if p.Why != "" {
			text.WriteString("# " + p.Why + "\n")
		}
		switch {
		case slices.Contains(more, p.Name):
			fmt.Fprintf(&text, "# The host has more than %s = %s by itself.\n", p.Name, p.Value)
		case p.Optional:
			fmt.Fprintf(&text, "-%s = %s\n", p.Name, p.Value)
		default:
			fmt.Fprintf(&text, "%s = %s\n", p.Name, p.Value)
		}
	}
	return files.NewFile(s.Path, text.String())
}

// Observe looks at the file, and at the values of the parameters that are to have at least one.
func (s SysctlFile) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var more []string
	for _, p := range s.Parameters {
		if !p.AtLeast {
			continue
		}
		is, err := env.Kernel.Sysctl(p.Name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return resource.Observed{}, fmt.Errorf("reading the kernel parameter %s: %w", p.Name, err)
		}
		if normal(is) != normal(p.Value) && enough(is, p.Value) {
			more = append(more, p.Name)
		}
	}
	o, err := s.file(more).Observe(ctx, env)
	if err != nil {
		return o, err
	}
	if o.Values == nil {
		o.Values = map[string]string{}
	}
	o.Values[hasMore] = strings.Join(more, " ")
	return o, nil
}

// Diff is that of the file.
func (s SysctlFile) Diff(o resource.Observed) []resource.Change {
	return s.file(strings.Fields(o.Value(hasMore))).Diff(o)
}

// Apply writes it. Parameters are not set by it.
func (s SysctlFile) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	return s.file(strings.Fields(o.Value(hasMore))).Apply(ctx, env, o)
}

// Undo restores what was there.
func (s SysctlFile) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return files.PutBack(env, s.Path, previous)
}
