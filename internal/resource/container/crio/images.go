// Package crio is what can be true of CRI-O alone, and of no other container runtime: which images it holds.
package crio

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// ConfigPath is the configuration of CRI-O.
const ConfigPath = "/etc/crio/crio.conf"

// RunRoot is where its storage has what a boot ends.
const RunRoot = "/run/crio/storage"

// Images are images of a bundle in the storage of CRI-O. Its configuration pins them, and they go with its root. A
// machine has one such resource.
type Images struct {
	Images []containerd.Image `json:"images"`
	// Root is the directory of the storage.
	Root string `json:"root"`
	// Importer is the path of crio-import.
	Importer string `json:"importer"`
}

// maxImageList is in bytes; an image takes about 1,500.
const maxImageList = 64 << 20

// ID is the same everywhere.
func (Images) ID() resource.ID { return resource.ID{Kind: "crio-images", Name: "cri-o"} }

// Observe finds the digest of the manifest of each image, by name. It reads the storage's list (images.go of
// containers/storage), which is replaced atomically, and is also there while CRI-O is down.
func (i Images) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	file := path.Join(i.Root, "overlay-images/images.json")
	b, err := resource.ReadUpTo(env, file, maxImageList)
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}
	var held []struct {
		Names []string          `json:"names"`
		Data  map[string]string `json:"big-data-digests"`
	}
	if err == nil && len(b) > 0 {
		err = json.Unmarshal(b, &held)
	}
	if err != nil {
		return resource.Observed{}, fmt.Errorf("reading the images of CRI-O in %s: %w", file, err)
	}
	for _, want := range i.Images {
		for _, is := range held {
			if slices.Contains(is.Names, want.Name) {
				// The same content has a manifest for each way in which it came.
				o.Values[want.Name] = cmp.Or(is.Data["manifest-"+want.Manifest], is.Data["manifest"])
				o.State = resource.Present
			}
		}
	}
	return o, nil
}

// Diff names each image that is absent, or has other content.
func (i Images) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, want := range i.missing(o) {
		c := resource.Change{What: want.Name, Old: "absent", New: "present"}
		if is := o.Value(want.Name); is != "" {
			c.Old, c.New = resource.ShortDigest(is), resource.ShortDigest(want.Manifest)
		}
		changes = append(changes, c)
	}
	return changes
}

func (i Images) missing(o resource.Observed) []containerd.Image {
	return slices.DeleteFunc(slices.Clone(i.Images),
		func(want containerd.Image) bool { return o.Value(want.Name) == want.Manifest })
}

// Apply imports those from files, which are on the machine only meanwhile.
func (i Images) Apply(ctx context.Context, env *resource.Env, before resource.Observed) (err error) {
	dir, missing := path.Join(i.Root, "kubewright-import"), i.missing(before)
	defer func() { err = errors.Join(err, env.Files.RemoveAll(dir)) }()
	manifests, err := fetch(ctx, env, dir, missing)
	if err != nil {
		return err
	}
	for _, image := range missing {
		env.Tell("unpacking " + image.Name)
		if err := env.Files.Write(path.Join(dir, "manifest.json"), resource.Attributes{Mode: 0o600},
			bytes.NewReader(manifests[image.Name])); err != nil {
			return err
		}
		if _, err := env.Output(ctx, i.Importer, "dir:"+dir, image.Name); err != nil {
			return fmt.Errorf("loading images: %w", err)
		}
	}
	return nil
}
