package containerd

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// StoreRebuilt sets containerd's corrupt store aside, and loads the bundle's images into an empty one. All Pods
// restart, because the new store does not know their containers.
type StoreRebuilt struct {
	// Images holds containerd's current root, and the images that Pods need to start again.
	Images Images         `json:"images"`
	Pods   container.Pods `json:"pods"`
	// LosesImages is set if the user agreed to lose images that are not in the bundle.
	LosesImages bool `json:"losesImages,omitempty"`
}

// startTime is how long containerd may take to respond with an empty store.
const startTime = time.Minute

// ID returns the same ID on every host.
func (StoreRebuilt) ID() resource.ID { return resource.ID{Kind: "runtime-store", Name: "containerd"} }

// Observe records a facts.RuntimeStore. It looks for the evidence again, whatever the plan says.
func (r StoreRebuilt) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s := InspectStore(ctx, env, r.Images.root())
	o := resource.Observed{State: resource.Present}.WithDetails(s)
	switch {
	case len(s.Sharing) > 0:
		o.Blocked = "containers in containerd namespace " + strings.Join(s.Sharing, ", ") +
			" run from the corrupt store; reboot the host to stop them"
	case s.Damage != "" && !s.OnlyBundle && !r.LosesImages:
		o.Blocked = "the corrupt store may hold images that are not in the bundle; run \"kubewright plan\" again"
	}
	return o, ctx.Err()
}

// Diff reports the move if the store is corrupt.
func (StoreRebuilt) Diff(o resource.Observed) []resource.Change {
	s := resource.DetailsOf[facts.RuntimeStore](o)
	if s.Damage == "" {
		return nil
	}
	return []resource.Change{{What: "store", Old: "corrupt", New: "moved to " + s.Aside,
		Why: "all Pods restart, and the bundle's images are loaded again", Disturbs: true}}
}

// Apply replaces the store. If it is interrupted before the move is complete, a marker makes the next run start over.
// Afterwards, the ordinary resources start the services and load the images.
func (r StoreRebuilt) Apply(ctx context.Context, env *resource.Env, o resource.Observed) error {
	if err := r.requireRoom(ctx, env); err != nil {
		return err
	}
	marker := path.Join(r.Images.root(), rebuildMarker)
	if err := env.Files.Write(marker, resource.Attributes{Mode: 0o600}, strings.NewReader("")); err != nil {
		return err
	}

	return r.Pods.WithPodsKilled(ctx, env, func() error {
		aside := resource.DetailsOf[facts.RuntimeStore](o).Aside
		if err := r.move(env, aside); err != nil {
			return fmt.Errorf("moving containerd's store to %s: %w", aside, err)
		}
		env.ReportProgress("the corrupt store is in " + aside)
		if err := env.Systemd.Start(ctx, r.Pods.Runtime); err != nil {
			return err
		}

		answers := container.RuntimeAnswers{Name: "containerd", Socket: "unix://" + r.Images.socket()}
		try := resource.UnlessCrashing(env, resource.AllPass(env, answers), systemd.UnitActive{Name: r.Pods.Runtime})
		why, err := resource.Poll(ctx, env, 200*time.Millisecond, startTime, try)
		if err != nil {
			return fmt.Errorf("waiting for containerd with an empty store: %w; the old store is in %s", err, aside)
		}
		if why != "" {
			return fmt.Errorf("containerd does not work with an empty store either: %s; the old store is in %s", why,
				aside)
		}
		return resource.Ensure(ctx, env, r.Images)
	})
}

// requireRoom fails, before anything is stopped, unless the images fit beside the corrupt store.
func (r StoreRebuilt) requireRoom(ctx context.Context, env *resource.Env) error {
	var room int64
	counted := map[string]bool{}
	for _, image := range r.Images.Images {
		m, err := readManifest(ctx, env, image)
		if err != nil {
			return fmt.Errorf("%s: %w", image.Name, err)
		}
		for _, l := range m.Layers {
			if !counted[l.Chain] {
				counted[l.Chain] = true
				room += l.Size * UnpackedFactor
			}
		}
	}
	return resource.RequireDiskSpace(env, r.Images.root(), room, "a new store for containerd")
}

// move moves the directories of containerd's plugins from its root into aside, and then the marker of the unfinished
// rebuild. The metadata plugin's directory, which holds meta.db, is the last directory to move: if the host rebooted
// without that database, containerd would delete the remaining blobs and snapshots as garbage.
func (r StoreRebuilt) move(env *resource.Env, aside string) error {
	root := r.Images.root()
	names, err := env.Files.List(root)
	if err != nil {
		return err
	}
	if err := env.Files.Mkdir(aside, resource.Attributes{Mode: 0o700}); err != nil {
		return err
	}
	last := []string{contentPlugin, container.MetadataPlugin, rebuildMarker}
	// All other names have the index -1, so they sort first.
	slices.SortStableFunc(names, func(a, b string) int { return slices.Index(last, a) - slices.Index(last, b) })

	for _, name := range names {
		if !strings.HasPrefix(name, "io.containerd.") && name != rebuildMarker {
			continue
		}
		if err := env.Files.Move(path.Join(root, name), path.Join(aside, name)); err != nil {
			return err
		}
	}
	return nil
}
