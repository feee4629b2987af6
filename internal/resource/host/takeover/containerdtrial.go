package takeover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	criImages  = "io.containerd.cri.v1.images"
	criRuntime = "io.containerd.cri.v1.runtime"
	// absentPlugin does not exist. Requiring it makes containerd exit after it has initialized all other plugins, and
	// before it opens a socket.
	absentPlugin = "io.kubewright.trial.v1.end"
	trialTimeout = 2 * time.Minute
)

// ContainerdTrial checks that the bundle's containerd accepts its future configuration, merged with the drop-ins that
// stay on the host. It does not touch the running containerd, its files or its data.
type ContainerdTrial struct {
	// Program is containerd, with a temporary name and path.
	Program files.Program `json:"program"`
	// Config is the future config.toml. DropIns holds the files that will be written to DropInDir, by name.
	Config    string            `json:"config"`
	DropIns   map[string]string `json:"dropIns,omitempty"`
	DropInDir string            `json:"dropInDir"`
	// Dir receives the temporary files, and the digest of the inputs that passed.
	Dir string `json:"dir"`
}

// ID is the same on every host.
func (ContainerdTrial) ID() resource.ID {
	return resource.ID{Kind: "runtime-trial", Name: "containerd"}
}

func (t ContainerdTrial) passed() string { return path.Join(t.Dir, "containerd-passed") }

func (t ContainerdTrial) temporary(name ...string) string {
	return path.Join(t.Dir, "containerd", path.Join(name...))
}

// hostDropIns returns the contents of the host's drop-ins, by name.
func (t ContainerdTrial) hostDropIns(env *resource.Env) (map[string]string, error) {
	names, err := env.Files.List(t.DropInDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	contents := map[string]string{}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return path.Ext(name) != ".toml" }) {
		content, err := resource.ReadFile(env, path.Join(t.DropInDir, name))
		if err != nil {
			return nil, err
		}
		contents[name] = string(content)
	}
	return contents, nil
}

func (t ContainerdTrial) digest(hostDropIns map[string]string) string {
	return resource.DigestOf(fmt.Appendln(nil, t, hostDropIns))
}

// Observe reports whether the trial has passed with the current inputs.
func (t ContainerdTrial) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	dropIns, err := t.hostDropIns(env)
	passed, _ := resource.ReadFile(env, t.passed()) // if it is unreadable, the trial is repeated
	return resource.PresentIf(string(passed) == t.digest(dropIns)), err
}

// Diff reports the pending trial.
func (ContainerdTrial) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State == resource.Absent,
		resource.Change{What: "configuration", Old: "untested", New: "tested"})
}

// Apply installs the temporary containerd, runs the trial, and removes its temporary files. Unless containerd rejects
// the configuration, it records the digest of the inputs, so that the trial is not repeated.
func (t ContainerdTrial) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) (err error) {
	dropIns, err := t.hostDropIns(env)
	if err != nil {
		return err
	}
	absent := resource.Observed{State: resource.Absent}
	defer func() { err = errors.Join(err, t.Program.Undo(ctx, env, absent), env.Files.RemoveAll(t.temporary())) }()
	if err := t.Program.Apply(ctx, env, absent); err != nil {
		return err
	}

	// The temporary containerd cannot run if its file system is mounted noexec, as it may be until the host is
	// prepared.
	if err := t.try(ctx, env, dropIns); errors.Is(err, fs.ErrPermission) {
		env.ReportWarning("containerd's configuration was not tested: " + err.Error())
	} else if err != nil {
		return fmt.Errorf("the bundle's containerd would not start: %w; correct the drop-ins in %s, including those "+
			"that the cluster file puts there", err, t.DropInDir)
	}
	return env.Files.Write(t.passed(), resource.Attributes{Mode: 0o600}, strings.NewReader(t.digest(dropIns)))
}

// try makes the temporary containerd merge the future configuration with all drop-ins. It then starts containerd with
// the merged CRI settings, because plugins validate their settings only at startup.
func (t ContainerdTrial) try(ctx context.Context, env *resource.Env, hostDropIns map[string]string) error {
	config, err := t.stage(env, hostDropIns)
	if err != nil {
		return err
	}
	out, err := t.run(ctx, env, config, "config", "dump")
	if err != nil {
		return err
	} else if out.Code != 0 {
		return errors.New(out.Last())
	}
	if config, err = t.isolate(out.Stdout); err != nil {
		return err
	}

	// containerd always exits with an error here, because the configuration requires absentPlugin, which does not
	// exist. If the error names absentPlugin, all other plugins have accepted their settings.
	out, err = t.run(ctx, env, config)
	if err != nil || strings.Contains(out.Stderr, "["+absentPlugin+"]") {
		return err
	}
	return errors.New(out.Last())
}

// stage writes the new drop-ins to temporary files, and returns a configuration that imports all drop-ins in order.
func (t ContainerdTrial) stage(env *resource.Env, hostDropIns map[string]string) (map[string]any, error) {
	all := maps.Clone(hostDropIns)
	imports := []string{}
	maps.Copy(all, t.DropIns)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		file := path.Join(t.DropInDir, name)
		if content, isNew := t.DropIns[name]; isNew {
			file = t.temporary("conf.d", name)
			if err := env.Files.Write(file, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
				return nil, err
			}
		}
		imports = append(imports, file)
	}

	config := map[string]any{}
	err := toml.Unmarshal([]byte(t.Config), &config)
	config["imports"] = imports
	return config, err
}

// isolate takes the output of "containerd config dump", and returns a configuration with only its CRI settings and with
// temporary directories. Other plugins keep their defaults, because their settings can point to the data and sockets of
// the running containerd. The configuration requires absentPlugin, so containerd exits after it has initialized the
// other plugins.
func (t ContainerdTrial) isolate(dump string) (map[string]any, error) {
	const criServer = "io.containerd.grpc.v1.cri"
	var merged struct {
		Version  int
		Disabled []string `toml:"disabled_plugins"`
		Plugins  map[string]map[string]any
	}
	if err := toml.Unmarshal([]byte(dump), &merged); err != nil {
		return nil, err
	}

	images := merged.Plugins[criImages]
	if images == nil || slices.Contains(merged.Disabled, criServer) {
		return nil, errors.New("disabled_plugins turns off CRI")
	}
	images["snapshotter"] = "overlayfs" // other snapshotters may be proxies for running services
	return map[string]any{"version": merged.Version, "root": t.temporary("root"), "state": t.temporary("state"),
		"required_plugins": []string{criImages, criRuntime, absentPlugin},
		"disabled_plugins": append(merged.Disabled, criServer, "io.containerd.nri.v1.nri",
			"io.containerd.internal.v1.opt", "io.containerd.server.v1.grpc", "io.containerd.server.v1.ttrpc"),
		"plugins": map[string]any{criImages: images, criRuntime: merged.Plugins[criRuntime]}}, nil
}

// run writes config to a temporary file, and runs the trial's containerd with that file and args.
func (t ContainerdTrial) run(ctx context.Context, env *resource.Env, config map[string]any,
	args ...string) (resource.Output, error) {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()
	file := t.temporary("config.toml")
	text, err := toml.Marshal(config)
	if err == nil {
		err = env.Files.Write(file, resource.Attributes{Mode: 0o600}, bytes.NewReader(text))
	}
	if err != nil {
		return resource.Output{}, err
	}
	return env.Exec.Run(ctx, resource.Command{Name: t.Program.Path,
		Args: append([]string{"--config", file, "--log-level", "fatal"}, args...)})
}
