// Package crio manages the images in CRI-O. It holds the code that applies to no other container runtime.
package crio

import (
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

// ConfigPath is the path of CRI-O's configuration file.
const ConfigPath = "/etc/crio/crio.conf"

// RunRoot is the directory for CRI-O's storage state that does not survive a reboot.
const RunRoot = "/run/crio/storage"

// Skopeo is the host's program that loads images into an external CRI-O. CRI-O itself can only pull, and a bundle of
// upstream's releases has no crio-import.
const Skopeo = "skopeo"

// Images ensures that CRI-O's storage has a bundle's images. The bundled CRI-O's configuration pins them, and they are
// removed together with its storage root. An external CRI-O keeps them. A machine has one such resource.
type Images struct {
	Images []containerd.Image `json:"images"`
	// Root is the storage directory. It is empty if an external CRI-O did not report it.
	Root string `json:"root"`
	// Importer is the path of crio-import, or Skopeo.
	Importer string `json:"importer"`
	// RunRoot is the directory of the storage's temporary state. Only Skopeo needs it.
	RunRoot string `json:"runRoot,omitempty"`
}

// maxImageList is the size limit of the image list in bytes. One image takes about 1,500 bytes.
const maxImageList = 64 << 20

// ID returns the same ID on every host.
func (Images) ID() resource.ID { return resource.ID{Kind: "crio-images", Name: "cri-o"} }

// Observe returns each image's manifest digest, keyed by image name. It reads the storage's image list (images.go in
// containers/storage), which is replaced atomically and is readable while CRI-O is down.
func (i Images) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	if i.Root == "" { // an external CRI-O did not report its storage directory
		o.Note = "CRI-O is not responding, so its images are assumed to be unchanged"
		for _, want := range i.Images {
			o.State = resource.Present
			o.Values[want.Name] = want.Manifest
		}
		return o, nil
	}

	file := path.Join(i.Root, "overlay-images/images.json")
	b, err := resource.ReadUpTo(env, file, maxImageList)
	if errors.Is(err, fs.ErrNotExist) {
		return o, nil
	}

	var stored []struct {
		Names []string          `json:"names"`
		Data  map[string]string `json:"big-data-digests"`
	}
	if err == nil && len(b) > 0 {
		err = json.Unmarshal(b, &stored)
	}
	if err != nil {
		return resource.Observed{}, fmt.Errorf("reading CRI-O's image list %s: %w", file, err)
	}

	for _, want := range i.Images {
		for _, image := range stored {
			if slices.Contains(image.Names, want.Name) {
				// An image has a key "manifest-DIGEST" for each form in which it was imported. If the desired manifest
				// is not among them, report the image's default manifest.
				o.Values[want.Name] = cmp.Or(image.Data["manifest-"+want.Manifest], image.Data["manifest"])
				o.State = resource.Present
			}
		}
	}
	return o, nil
}

// Diff lists the images that are missing or have different content.
func (i Images) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, want := range i.missing(o) {
		c := resource.Change{What: want.Name, Old: "absent", New: "present", Action: resource.Load}
		if is := o.Value(want.Name); is != "" {
			c.Action = ""
			c.Old = resource.ShortDigest(is)
			c.New = resource.ShortDigest(want.Manifest)
		}
		changes = append(changes, c)
	}
	return changes
}

func (i Images) missing(o resource.Observed) []containerd.Image {
	return slices.DeleteFunc(slices.Clone(i.Images),
		func(want containerd.Image) bool { return o.Value(want.Name) == want.Manifest })
}

// Undo changes nothing, because the images are removed with the storage root. It makes the host record the resource, so
// that status can tell that an image is missing.
func (Images) Undo(context.Context, *resource.Env, resource.Observed) error { return nil }

// Apply imports the missing images from temporary files.
func (i Images) Apply(ctx context.Context, env *resource.Env, before resource.Observed) (err error) {
	dir := path.Join(i.Root, "kubewright-import")
	missing := i.missing(before)
	defer func() { err = errors.Join(err, env.Files.RemoveAll(dir)) }()

	manifests, err := fetch(ctx, env, dir, missing)
	if err != nil {
		return err
	}

	for _, image := range missing {
		env.ReportProgress("unpacking " + image.Name)
		if err := writeManifests(ctx, env, dir, image, manifests[image.Name]); err != nil {
			return err
		}
		if err := i.load(ctx, env, "dir:"+dir, image.Name); err != nil {
			return fmt.Errorf("loading images: %w", err)
		}
	}
	return nil
}

func (i Images) load(ctx context.Context, env *resource.Env, source, name string) error {
	if i.Importer != Skopeo {
		_, err := env.Output(ctx, i.Importer, source, name)
		return err
	}
	// A mount on the storage directory would hide the mounts of running containers.
	store := "containers-storage:[overlay@" + i.Root + "+" + i.RunRoot + ":overlay.skip_mount_home=true]"
	// The blobs were verified against the bundle, and have no signatures for the host's policy.
	_, err := env.Output(ctx, Skopeo, "--insecure-policy", "copy", "--quiet", source, store+name)
	if err == nil { // otherwise a power failure would leave empty files in the layers
		_, err = env.Output(ctx, "sync", "-f", i.Root)
	}
	return err
}
