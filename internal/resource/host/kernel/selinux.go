package kernel

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	selinuxConfig  = "/etc/selinux/config"
	selinuxEnforce = "/sys/fs/selinux/enforce"
)

// SELinux sets the SELinux mode, both now and at boot. A machine on which SELinux is missing or disabled needs no
// change.
type SELinux struct {
	Mode string `json:"mode"` // "permissive" or "enforcing"
}

// ID returns the same ID on every host.
func (SELinux) ID() resource.ID { return resource.ID{Kind: "selinux", Name: "mode"} }

// Observe reads the mode from the kernel and from the configuration. It returns Absent if SELinux is missing or
// disabled.
func (SELinux) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	if _, err := env.Files.Stat(selinuxEnforce); errors.Is(err, fs.ErrNotExist) {
		return resource.Observed{State: resource.Absent}, nil
	} else if err != nil {
		return resource.Observed{}, err
	}

	running, err := files.ReadText(env, selinuxEnforce)
	if err != nil {
		return resource.Observed{}, err
	}
	config, err := files.ReadText(env, selinuxConfig)
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{"running": "permissive"}}
	if strings.TrimSpace(running.Text) == "1" {
		o.Values["running"] = "enforcing"
	}
	if mode, _, ok := cutSELinuxMode(config.Text); ok {
		o.Values["boot"] = mode
	}
	return o, nil
}

// cutSELinuxMode returns the mode that the configuration sets, and a function that returns the configuration with
// another mode.
func cutSELinuxMode(config string) (mode string, with func(string) string, ok bool) {
	at := 0
	for line := range strings.Lines(config) {
		if value, found := strings.CutPrefix(line, "SELINUX="); found {
			start := at + len("SELINUX=")
			mode = strings.TrimSpace(value)
			stop := start + len(strings.TrimRight(value, " \t\r\n"))
			return mode, func(other string) string { return config[:start] + other + config[stop:] }, true
		}
		at += len(line)
	}
	return "", nil, false
}

// Diff compares the running mode and the boot mode. A boot mode of "disabled" is left alone.
func (s SELinux) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	if current := o.Value("running"); current != "" && current != s.Mode {
		changes = append(changes, resource.Change{What: "mode", Old: current, New: s.Mode})
	}
	if current := o.Value("boot"); current != "" && current != s.Mode && current != "disabled" {
		changes = append(changes, resource.Change{What: "mode at boot", Old: current, New: s.Mode})
	}
	return changes
}

// Apply sets the running mode and the boot mode.
func (s SELinux) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	boot := s.Mode
	if o.Value("boot") == "disabled" {
		boot = "disabled"
	}
	return setSELinux(ctx, env, o, s.Mode, boot)
}

// setSELinux writes bootMode to SELinux's configuration file, and switches the kernel to runningMode unless the
// observation shows that mode already. The file is left alone if bootMode is empty, or if it has no SELINUX line.
func setSELinux(ctx context.Context, env *resource.Env, observed resource.Observed,
	runningMode, bootMode string) error {
	config, err := files.ReadText(env, selinuxConfig)
	if err != nil {
		return err
	}

	if _, configWithMode, ok := cutSELinuxMode(config.Text); ok && bootMode != "" {
		if err := config.Write(env, configWithMode(bootMode)); err != nil {
			return err
		}
	}
	if observed.Value("running") == runningMode {
		return nil
	}
	enforce := "0"
	if runningMode == "enforcing" {
		enforce = "1"
	}
	_, err = env.Output(ctx, "setenforce", enforce)
	return err
}

// Undo restores the running mode and the boot mode.
func (s SELinux) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	o, err := s.Observe(ctx, env)
	if err != nil || o.State == resource.Absent || previous.State == resource.Absent {
		return err
	}
	return setSELinux(ctx, env, o, previous.Value("running"), previous.Value("boot"))
}
