package kernel

import (
	"context"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const hostnamePath = "/etc/hostname"

// Hostname sets the machine's hostname, both in the kernel and in /etc/hostname.
type Hostname struct {
	Name string `json:"name"`
}

// ID returns the same ID on every host, since a machine has one hostname.
func (Hostname) ID() resource.ID { return resource.ID{Kind: "hostname", Name: "static"} }

// Observe reads the hostname from the kernel and from /etc/hostname.
func (Hostname) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	kernel, err := env.Kernel.Hostname()
	if err != nil {
		return resource.Observed{}, fmt.Errorf("reading the kernel's hostname: %w", err)
	}
	f, err := files.ReadText(env, hostnamePath)
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present,
		Values: map[string]string{"kernel": kernel, "file": staticName(f.Text)}}
	if f.Present {
		// Record enough to restore the file exactly, including comments and the final newline.
		o.Values["text"] = f.Text
		o.Values["mode"] = files.ModeName(f.Attributes.Mode)
		o.Values["owner"] = f.Attributes.Owner + ":" + f.Attributes.Group
	}
	return o, nil
}

// staticName returns the hostname in the text of a hostname(5) file.
func staticName(text string) string {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			return line
		}
	}
	return ""
}

// Diff compares both names.
func (h Hostname) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	if current := o.Value("kernel"); current != h.Name {
		changes = append(changes, resource.Change{What: "name", Old: current, New: h.Name})
	}
	if current := o.Value("file"); current != h.Name {
		changes = append(changes, resource.Change{What: hostnamePath, Old: current, New: h.Name})
	}
	return changes
}

// Apply sets both names.
func (h Hostname) Apply(_ context.Context, env *resource.Env, o resource.Observed) error {
	if o.Value("file") != h.Name {
		f, err := files.ReadText(env, hostnamePath)
		if err != nil {
			return err
		}
		if err := f.Write(env, h.Name+"\n"); err != nil {
			return err
		}
	}
	return setHostname(env, o.Value("kernel"), h.Name)
}

func setHostname(env *resource.Env, current, name string) error {
	if current == name {
		return nil
	}
	if err := env.Kernel.SetHostname(name); err != nil {
		return fmt.Errorf("setting the hostname to %s: %w", name, err)
	}
	return nil
}

// Undo restores the kernel's hostname and the original /etc/hostname, or removes the file if there was none.
func (h Hostname) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	o, err := h.Observe(ctx, env)
	if err != nil {
		return err
	}
	if err := setHostname(env, o.Value("kernel"), previous.Value("kernel")); err != nil {
		return err
	}

	originalText, fileExisted := previous.Values["text"]
	if !fileExisted {
		return env.Files.Remove(hostnamePath)
	}
	if currentText, fileExists := o.Values["text"]; fileExists && currentText == originalText {
		return nil
	}

	f, err := files.ReadText(env, hostnamePath)
	if err != nil {
		return err
	}

	mode, err := strconv.ParseUint(previous.Value("mode"), 8, 32)
	if err != nil {
		return fmt.Errorf("the recorded original state of %s has the invalid mode %q", hostnamePath, previous.Value("mode"))
	}
	owner, group, _ := strings.Cut(previous.Value("owner"), ":")
	f.Attributes = resource.Attributes{Mode: fs.FileMode(mode), Owner: owner, Group: group}
	return f.Write(env, originalText)
}
