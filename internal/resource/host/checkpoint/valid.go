package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Valid removes the checkpoints that the kubelet would reject under a new configuration. It precedes the configuration
// file in its step, and also writes that file itself: a kubelet that started in between would write the old checkpoints
// again.
type Valid struct {
	// Config is the new configuration file, and Wanted holds its manager settings.
	Config files.File     `json:"config"`
	Wanted facts.Managers `json:"wanted"`
	// EndFirst is the same as in the kubelet's systemd.Unit.
	EndFirst []resource.StaticPod `json:"endFirst,omitempty"`
}

// ID is the same on every host.
func (Valid) ID() resource.ID { return resource.ID{Kind: "checkpoints", Name: "kubelet"} }

// Observe records the reason for each stale checkpoint, by path.
func (v Valid) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	is, err := Read(ctx, env)
	return resource.Observed{State: resource.Present, Values: Stale(is, v.Wanted)}, err
}

// Diff lists each stale checkpoint with its reason.
func (Valid) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, file := range slices.Sorted(maps.Keys(o.Values)) {
		changes = append(changes, resource.Change{What: path.Base(file), Old: "stale", New: "removed",
			Action: resource.Delete,
			Why:    o.Values[file], Disturbs: true})
	}
	return changes
}

// Apply removes the stale checkpoints while the kubelet is stopped. If the kubelet was running, Apply also writes the
// new configuration, so that the kubelet cannot write the old checkpoints again, and always starts it afterwards.
func (v Valid) Apply(ctx context.Context, env *resource.Env, before resource.Observed) (err error) {
	unit, err := env.Systemd.Unit(ctx, systemd.KubeletUnit)
	if err != nil {
		return fmt.Errorf("querying systemd for %s: %w", systemd.KubeletUnit, err)
	}
	if !unit.Runs() {
		return remove(env, before)
	}

	// Fetch the content first, so that a lost connection cannot interfere between the stop and the start.
	config := v.Config
	if config.Content, err = fetch(ctx, env, config); err != nil {
		return fmt.Errorf("fetching the content of %s: %w", config.Path, err)
	}
	defer func() { err = errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), systemd.KubeletUnit)) }()
	if err := env.Systemd.Stop(ctx, systemd.KubeletUnit); err != nil {
		return err
	}

	// The restarted kubelet would kill these static Pods, so stop them gracefully.
	for _, p := range v.EndFirst {
		if err := resource.StopStaticPod(ctx, env, p); err != nil {
			return err
		}
	}

	if err := remove(env, before); err != nil {
		return err
	}
	return resource.Ensure(ctx, env, config)
}

func remove(env *resource.Env, stale resource.Observed) error {
	root, err := resource.KubeletRoot(env)
	if err != nil {
		return err
	}
	for checkpoint := range stale.Values {
		file := inRoot(root, checkpoint)
		if err := env.Files.Remove(file); err != nil {
			return fmt.Errorf("removing %s: %w", file, err)
		}
	}
	return nil
}

func fetch(ctx context.Context, env *resource.Env, f files.File) ([]byte, error) {
	r, err := env.Blob(ctx, f.Digest)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(r)
	return content, errors.Join(err, r.Close())
}
