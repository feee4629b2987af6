package kernel

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// SysctlFile is a sysctl.d(5) file, which sets kernel parameters at boot.
//
// It omits AtLeast parameters whose current value is higher: the kernel or another file set that value and will do so
// again, and a line here would lower it. If the higher value is gone after a reboot, Sysctl raises the parameter, and
// from then on the file includes it. The file's content thus depends only on the running values.
type SysctlFile struct {
	Path string `json:"path"`
	// Header holds the comment lines at the top of the file.
	Header     string       `json:"header,omitempty"`
	Parameters []SysctlLine `json:"parameters"`
}

// SysctlLine is one kernel parameter in a SysctlFile.
type SysctlLine struct {
	Name    string `json:"name"` // see Sysctl.Name
	Value   string `json:"value"`
	AtLeast bool   `json:"atLeast,omitempty"` // see Sysctl.AtLeast
	// Optional makes the boot ignore a failure to set the parameter.
	Optional bool `json:"optional,omitempty"`
	// Why is the text of the comment above the line.
	Why string `json:"why,omitempty"`
}

// ID identifies the file by its path.
func (s SysctlFile) ID() resource.ID { return resource.ID{Kind: "sysctl-file", Name: s.Path} }

// Keeps returns the file's path, so that its original content is backed up.
func (s SysctlFile) Keeps() []string { return []string{s.Path} }

// alreadyHigherKey names the observed value that lists the parameters whose current value exceeds the minimum.
const alreadyHigherKey = "has more"

// file returns the desired file. The parameters in alreadyHigher become comments, so that a boot does not lower them.
func (s SysctlFile) file(alreadyHigher []string) files.File {
	var text strings.Builder
	text.WriteString(s.Header)
	for _, p := range s.Parameters {
		text.WriteString("\n")
		if p.Why != "" {
			text.WriteString("# " + p.Why + "\n")
		}
		switch {
		case slices.Contains(alreadyHigher, p.Name):
			fmt.Fprintf(&text, "# The host has more than %s = %s by itself.\n", p.Name, p.Value)
		case p.Optional: // a leading "-" makes systemd-sysctl ignore a failure
			fmt.Fprintf(&text, "-%s = %s\n", p.Name, p.Value)
		default:
			fmt.Fprintf(&text, "%s = %s\n", p.Name, p.Value)
		}
	}
	return files.NewFile(s.Path, text.String())
}

// Observe reads the file. It also records the parameters that are only a minimum (AtLeast) and already have a higher
// value. The file must not set those, because that would lower them at the next boot.
func (s SysctlFile) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var alreadyHigher []string
	for _, p := range s.Parameters {
		if !p.AtLeast {
			continue
		}

		current, err := env.Kernel.Sysctl(p.Name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // its module may not be loaded yet
		}
		if err != nil {
			return resource.Observed{}, fmt.Errorf("reading kernel parameter %s: %w", p.Name, err)
		}
		if normalize(current) != normalize(p.Value) && atLeast(current, p.Value) {
			alreadyHigher = append(alreadyHigher, p.Name)
		}
	}

	o, err := s.file(alreadyHigher).Observe(ctx, env)
	if err != nil {
		return o, err
	}
	if o.Values == nil {
		o.Values = map[string]string{}
	}
	o.Values[alreadyHigherKey] = strings.Join(alreadyHigher, " ")
	return o, nil
}

// Diff compares the file.
func (s SysctlFile) Diff(o resource.Observed) []resource.Change {
	return s.file(strings.Fields(o.Value(alreadyHigherKey))).Diff(o)
}

// Apply writes the file. It does not change the running values.
func (s SysctlFile) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	return s.file(strings.Fields(o.Value(alreadyHigherKey))).Apply(ctx, env, o)
}

// Undo restores the original file.
func (s SysctlFile) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	return files.PutBack(env, s.Path, previous)
}
