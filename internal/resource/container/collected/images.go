// Package collected manages users' images on a node, for every container runtime: those of manifests and charts, and
// those from an archive.
package collected

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// Images ensures that a node's runtime has the collected images. Images that are no longer needed are left to the
// kubelet's garbage collection, because Pods may still use them.
//
// At most one runtime is set. Without one, the resource changes nothing, and only keeps the earlier images from being
// orphaned.
type Images struct {
	// Names lists the images that the runtime's resource loads, sorted.
	Names []string `json:"names,omitempty"`
	Loader
}

// record holds Images.Names. A workstation without the collection learns from it which images must stay pinned.
var record = resource.Record[[]string]{Path: resource.Dir + "/collected-images.json"}

// Recorded returns the names of the collected images on a host. An unreadable record counts as empty.
func Recorded(env *resource.Env) []string {
	names, _ := record.Read(env)
	return names
}

// recordKey is the observed value that holds the number of recorded names if they differ from the desired names. Image
// names cannot contain spaces.
const recordKey = "recorded images"

// ID returns the same ID on every host.
func (Images) ID() resource.ID { return resource.ID{Kind: "collected-images", Name: "applications"} }

// Observe returns the observation of the resource that manages the images in the host's runtime. If the image names in
// the host's record differ from the desired names, it adds the number of recorded names under recordKey, so that Diff
// reports a change.
func (i Images) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	r := i.inRuntime()
	if r == nil {
		return resource.Observed{State: resource.Present}, nil
	}
	o, err := r.Observe(ctx, env)
	// The runtime's resource reports Absent if it finds no desired image, but earlier images may be left to unpin.
	if len(i.Names) == 0 {
		o.State = resource.Present
	}

	if recorded := Recorded(env); err == nil && !slices.Equal(recorded, i.Names) {
		if o.Values == nil {
			o.Values = map[string]string{}
		}
		o.Values[recordKey] = words.Count(len(recorded), "image")
	}
	return o, err
}

// Diff returns the changes in the runtime, or else a change of the record.
func (i Images) Diff(o resource.Observed) []resource.Change {
	r := i.inRuntime()
	if r == nil {
		return nil
	}
	if changes := r.Diff(o); len(changes) > 0 || o.Value(recordKey) == "" {
		return changes
	}
	return []resource.Change{{What: "list of images in use", Old: o.Value(recordKey),
		New: words.Count(len(i.Names), "image")}}
}

// Apply loads the images into the runtime, and records their names on the host. Until the load has finished, the record
// lists both the old and the new names, so that an interruption loses neither.
func (i Images) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	r := i.inRuntime()
	if r == nil {
		return nil
	}
	both := slices.Compact(slices.Sorted(slices.Values(slices.Concat(Recorded(env), i.Names))))
	if err := record.Write(env, both); err != nil {
		return err
	}

	if len(r.Diff(before)) > 0 {
		if err := r.Apply(ctx, env, before); err != nil {
			return err
		}
	}
	return record.Write(env, i.Names)
}

// Undo unpins the images in containerd. CRI-O's configuration lists its pinned images, and Docker has no pins. A reset
// removes the images together with those of the bundle.
func (i Images) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if i.Containerd != nil {
		if err := i.Containerd.Unpin(ctx, env); err != nil {
			return err
		}
	}
	return env.Files.Remove(record.Path)
}
