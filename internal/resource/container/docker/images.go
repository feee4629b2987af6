package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"syscall"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// Images ensures that Docker has a bundle's images. Docker cannot pin them against the kubelet's garbage collection. A
// machine has one such resource for the bundle; package collected wraps another, which shares its record.
type Images struct {
	Images []containerd.Image `json:"images"`
	API    API                `json:"api"`
	// Root is Docker's data directory.
	Root string `json:"root"`
	// External is true if Docker belongs to the user. Images that Kubewright did not load then never lose their tags.
	External bool `json:"external,omitempty"`
	// Collected marks the images of users' applications. An external Docker's own image of the same name, which the
	// kubelet may have pulled, then counts as loaded.
	Collected bool `json:"collected,omitempty"`
}

// imagesRecord stores the images that Kubewright loaded, keyed by name. It is needed because Docker does not keep the
// manifests of loaded images.
var imagesRecord = resource.Record[map[string]loadedImage]{Path: resource.Dir + "/docker-images.json"}

// loadedImage identifies an image that Kubewright loaded. It is the zero value while the load is in progress.
type loadedImage struct {
	Manifest string `json:"manifest,omitempty"`
	ID       string `json:"id,omitempty"` // Docker's image ID
}

// ID returns the same ID on every host.
func (Images) ID() resource.ID { return resource.ID{Kind: "docker-images", Name: "docker"} }

var errStopped = errors.New(facts.DockerUnit + " is not running")

// ids returns Docker's image ID for each name, or "" for a missing image. It returns errStopped if Docker is not
// running.
func (i Images) ids(ctx context.Context, env *resource.Env, names []string) (map[string]string, error) {
	unit, err := env.Systemd.Unit(ctx, facts.DockerUnit)
	if err != nil {
		return nil, fmt.Errorf("querying systemd for %s: %w", facts.DockerUnit, err)
	}
	if unit.Active != "active" { // a request could start Docker through docker.socket
		return nil, errStopped
	}

	ids := map[string]string{}
	for _, name := range names {
		ids[name], err = i.API.imageID(ctx, name)
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED): // Docker's socket is gone or dead
			return nil, errStopped
		case err != nil:
			return nil, fmt.Errorf("looking up image %s: %w; see \"journalctl -u docker\"", name, err)
		}
	}
	return ids, nil
}

// Observe returns, for each image name, the digest of the manifest that Kubewright loaded, or the image ID if the name
// refers to a different image. In a Docker that belongs to the user (External), an image that Kubewright did not load
// blocks the resource, unless the images are those of applications (Collected).
func (i Images) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	loaded, err := imagesRecord.Read(env)
	if err != nil {
		return o, err
	}

	names := lists.Map(i.Images, func(want containerd.Image) string { return want.Name })
	ids, err := i.ids(ctx, env, names)
	stopped := errors.Is(err, errStopped)
	if err != nil && !stopped {
		return o, err
	}

	for index, name := range names {
		recorded, isRecorded := loaded[name]
		switch id := ids[name]; {
		case stopped && recorded.ID != "": // Docker cannot be asked, but the record shows a completed load
			o.Values[name] = recorded.Manifest
			o.Note = "Docker is not running, so its images are assumed to be unchanged"
		case id == "": // Docker has no such image
			continue
		case id == recorded.ID: // still the image that Kubewright loaded
			o.Values[name] = recorded.Manifest
		case i.External && !isRecorded && i.Collected:
			// The kubelet may have pulled this application image into the user's Docker, so it counts as loaded.
			o.Values[name] = i.Images[index].Manifest
		case i.External && !isRecorded:
			o.Blocked = fmt.Sprintf("Docker already has an image %s, which Kubewright would replace; if "+
				"you need it, save it under another name with \"docker tag\", then run \"docker rmi %[1]s\"", name)
			o.Values[name] = id
		default: // the name refers to a different image
			o.Values[name] = id
		}

		o.State = resource.Present
	}
	return o, nil
}

// Diff lists the images that are missing or different.
func (i Images) Diff(o resource.Observed) (changes []resource.Change) {
	for _, want := range i.Images {
		switch current := o.Value(want.Name); current {
		case want.Manifest: // up to date
		case "":
			changes = append(changes,
				resource.Change{What: want.Name, Old: "absent", New: "present", Action: resource.Load})
		default:
			changes = append(changes, resource.Change{What: want.Name, Old: resource.ShortDigest(current),
				New: resource.ShortDigest(want.Manifest)})
		}
	}
	return changes
}

// Apply loads all missing or different images in one pass.
func (i Images) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	if _, err := i.ids(ctx, env, nil); err != nil { // checks only that Docker is running
		return resource.TransientError{Err: fmt.Errorf("cannot load images: %w", err)}
	}
	loaded, err := imagesRecord.Read(env)
	if err != nil {
		return err
	}
	if loaded == nil {
		loaded = map[string]loadedImage{}
	}

	missing := slices.DeleteFunc(slices.Clone(i.Images),
		func(want containerd.Image) bool { return before.Value(want.Name) == want.Manifest })
	// Record the names first, so that Undo also removes the images of an interrupted load.
	for _, image := range missing {
		loaded[image.Name] = loadedImage{}
	}

	if err := imagesRecord.Write(env, loaded); err != nil {
		return err
	}
	if err := i.load(ctx, env, missing); err != nil {
		return fmt.Errorf("loading images into Docker: %w", err)
	}

	for _, image := range missing {
		id, err := i.API.imageID(ctx, image.Name)
		if err != nil {
			return err
		}
		loaded[image.Name] = loadedImage{Manifest: image.Manifest, ID: id}
	}
	return imagesRecord.Write(env, loaded)
}

// load streams the images from the bundle into Docker as one archive, and flushes them to disk.
func (i Images) load(ctx context.Context, env *resource.Env, images []containerd.Image) error {
	var a archive
	for _, image := range images {
		if err := a.add(ctx, env, image); err != nil {
			return fmt.Errorf("%s: %w", image.Name, err)
		}
	}

	// Docker keeps the archive until it has unpacked all of it, so the disk must hold both.
	if err := resource.RequireDiskSpace(env, i.Root, a.size+a.unpackedSize, "the import"); err != nil {
		return err
	}

	r, w := io.Pipe()
	var writer sync.WaitGroup
	writer.Go(func() { w.CloseWithError(a.write(ctx, env, w)) })
	err := i.API.load(ctx, r)
	_ = r.Close() // unblocks the writer if Docker has stopped reading
	writer.Wait()
	if err == nil { // Docker does not sync layers, so a power failure would leave empty files in the images
		_, err = env.Output(ctx, "sync", "-f", i.Root)
	}
	return err
}

// Undo removes the images that Kubewright loaded, unless their names now refer to other images.
func (i Images) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	loaded, err := imagesRecord.Read(env)
	if err != nil {
		return err
	}
	// If Docker is stopped, there are no IDs, and only the record is removed.
	ids, err := i.ids(ctx, env, slices.Collect(maps.Keys(loaded)))
	if err != nil && !errors.Is(err, errStopped) {
		return err
	}

	for name, id := range ids {
		recordedID := loaded[name].ID
		loadInterrupted := recordedID == ""
		if recordedID == id || loadInterrupted {
			if err := i.API.remove(ctx, name); err != nil {
				return fmt.Errorf("removing image %s: %w", name, err)
			}
		}
	}
	return env.Files.Remove(imagesRecord.Path)
}
