package collected

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distribution/reference"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/resource"
)

// Archived ensures that a node's runtime has the images of a user's archive, and that the kubelet sees them. The host
// does not record the resource, so no apply removes the images.
type Archived struct {
	Loader
	// KeepExisting refuses to replace any image. It is for a host that has no record of the cluster's own images.
	KeepExisting bool `json:"keepExisting,omitempty"`
}

// listedTime limits the wait for a runtime's CRI service, which learns of a loaded image asynchronously.
const listedTime = 30 * time.Second

// unlistedSuffix follows an image name in the observed value that is set if the CRI does not list that name.
const unlistedSuffix = " unlisted"

// ID returns the same ID on every host.
func (Archived) ID() resource.ID { return resource.ID{Kind: "archived-images", Name: "archive"} }

// Observe returns the observation of the runtime's resource, and marks the names that the CRI does not list.
func (a Archived) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	r := a.inRuntime()
	if r == nil {
		return resource.Observed{}, errors.New("no container runtime is selected")
	}
	unlisted, err := a.unlisted(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}

	o, err := r.Observe(ctx, env)
	if o.Values == nil {
		o.Values = map[string]string{}
	}
	for _, name := range unlisted {
		o.Values[name+unlistedSuffix] = "true"
	}
	for _, change := range r.Diff(o) {
		if a.KeepExisting && change.Action != resource.Load {
			o.Blocked = "the host has another image named " + change.What + ", and no record of whether the cluster " +
				"needs it; give your image another tag"
		}
	}
	return o, err
}

// Diff returns the changes in the runtime, or else the images that the kubelet does not see yet.
func (a Archived) Diff(o resource.Observed) (changes []resource.Change) {
	if r := a.inRuntime(); r != nil {
		changes = r.Diff(o)
	}
	if len(changes) > 0 {
		return changes
	}
	for _, name := range a.names() {
		if o.Value(name+unlistedSuffix) != "" {
			changes = append(changes, resource.Change{What: name, Old: "not visible to the kubelet", New: "visible"})
		}
	}
	return changes
}

// Apply loads the missing images, and waits until the CRI lists all names.
func (a Archived) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	if r := a.inRuntime(); len(r.Diff(before)) > 0 {
		if err := r.Apply(ctx, env, before); err != nil {
			return err
		}
	}

	why, err := resource.Poll(ctx, env, 100*time.Millisecond, listedTime, func(ctx context.Context) (string, error) {
		unlisted, err := a.unlisted(ctx, env)
		if err != nil || len(unlisted) == 0 {
			return "", err
		}
		return "the kubelet does not see " + words.List(unlisted, 5), nil
	})
	if err == nil && why != "" {
		err = fmt.Errorf(`the runtime accepted the images, but %s; see "crictl images" on the host`, why)
	}
	return err
}

// unlisted returns the image names that the kubelet's runtime does not list through the CRI.
func (a Archived) unlisted(ctx context.Context, env *resource.Env) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, listedTime)
	defer cancel()

	listed := map[string]bool{}
	for _, list := range []func(context.Context) ([]string, error){env.CRI.Images, env.CRI.ImageDigests} {
		names, err := list(ctx)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			listed[name] = true
			if full, err := reference.ParseNormalizedNamed(name); err == nil { // Docker lists "nginx:1"
				listed[full.String()] = true
			}
		}
	}
	return slices.DeleteFunc(a.names(), func(name string) bool { return listed[name] }), nil
}
