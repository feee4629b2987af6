// Package containerd manages the images in containerd. It holds the code that applies to no other container runtime.
package containerd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/resource"
)

// Images ensures that containerd has a bundle's images for the kubelet, complete and pinned against garbage collection.
// All images form one resource, because containerd lists them in one call and shared layers are transferred only once.
// A machine has one such resource for the bundle; package collected wraps another.
type Images struct {
	Images []Image `json:"images"`
	// Socket is containerd's socket. The default is /run/containerd/containerd.sock.
	Socket string `json:"socket,omitempty"`
	// Root is containerd's data directory. The default is /var/lib/containerd.
	Root string `json:"root,omitempty"`
	// Collected marks the images of users' applications, which form a second set with its own record.
	Collected bool `json:"collected,omitempty"`
	// Spared lists the images of the other set, which are never unpinned.
	Spared []string `json:"spared,omitempty"`
	// Unmanaged marks images that are only loaded. They are neither pinned nor recorded.
	Unmanaged bool `json:"unmanaged,omitempty"`
}

// Image is a container image in a bundle.
type Image struct {
	Name string `json:"name"` // fully qualified: "registry.k8s.io/pause:3.10.2"
	// Manifest is the digest ("sha256:…") of the image manifest, which references the configuration and the layers. All
	// of them are blobs.
	Manifest string `json:"manifest"`
}

const (
	// criNamespace is the containerd namespace of the kubelet's images (containerd's internal/cri/constants).
	criNamespace = "k8s.io"
	// pinnedLabel protects an image from the kubelet's garbage collection (containerd's internal/cri/labels).
	pinnedLabel = "io.cri-containerd.pinned"
	pinned      = "pinned"
	// UnpackedFactor is the disk space that a layer needs, as a multiple of its compressed size. (zstd compresses Go
	// binaries to a quarter of their size.)
	UnpackedFactor = 4
)

// UnpackedSize estimates the disk space that a blob of an image needs once it is unpacked.
func UnpackedSize(mediaType string, size int64) int64 {
	if strings.HasSuffix(mediaType, "tar") { // not compressed, as from "docker save"
		return size
	}
	return size * UnpackedFactor
}

// imagesRecord stores the information that Undo needs.
var imagesRecord = resource.Record[imageChanges]{Path: resource.Dir + "/images.json"}

// imageChanges lists what Kubewright changed in containerd. It is written before an image is loaded or pinned.
type imageChanges struct {
	// Brought lists the images that containerd did not have before.
	Brought []string `json:"brought,omitempty"`
	// Pinned lists the images that containerd already had, but unpinned.
	Pinned []string `json:"pinned,omitempty"`
	// Loaded maps image names to the manifest digests that containerd had after the last Apply.
	Loaded map[string]string `json:"loaded,omitempty"`
}

// add records the wanted images that are about to be loaded or pinned. An image keeps its first entry, which describes
// its original state.
func (c *imageChanges) add(wanted []Image, stored map[string]storedImage) {
	for _, want := range wanted {
		if slices.Contains(c.Brought, want.Name) || slices.Contains(c.Pinned, want.Name) {
			continue
		}

		switch image, exists := stored[want.Name]; {
		case !exists:
			c.Brought = append(c.Brought, want.Name)
		case !image.pinned:
			c.Pinned = append(c.Pinned, want.Name)
		}
	}
}

// ID returns the same ID on every host.
func (Images) ID() resource.ID { return resource.ID{Kind: "images", Name: "containerd"} }

// Observe returns these values for each desired image that containerd has:
//   - NAME: the manifest digest
//   - "NAME pinned": set if the image is pinned
//   - "NAME state": "complete", or the reason why the image is unusable
//
// An image from another bundle that is still pinned is reported as "NAME needless".
func (i Images) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	stored, err := i.list(ctx, env)
	stopped := errors.Is(err, errNoContainerd)
	if !stopped && i.reportedDamage(ctx, env, err) != "" {
		// A corrupt store is replaced by an empty one before this resource is applied.
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil && !stopped {
		return resource.Observed{}, err
	}

	var changes imageChanges
	if !i.Unmanaged {
		if changes, err = i.record().Read(env); err != nil {
			return resource.Observed{}, err
		}
	}
	if stopped {
		return i.lastKnown(env, changes), nil
	}

	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	for _, want := range i.Images {
		if image, ok := stored[want.Name]; ok {
			o.State = resource.Present
			o.Values[want.Name] = image.digest
			o.Values[want.Name+" state"] = image.state
			if image.pinned {
				o.Values[want.Name+" pinned"] = pinned
			}
		}
	}

	for _, name := range i.obsoletePins(changes, stored) {
		o.Values[name+" needless"] = pinned
	}
	return o, nil
}

// lastKnown returns the recorded images for use while containerd is not running, provided its data directory still
// exists. The images are checked again once containerd runs.
func (i Images) lastKnown(env *resource.Env, changes imageChanges) resource.Observed {
	if _, err := env.Files.Stat(i.root()); err != nil || len(changes.Loaded) == 0 {
		return resource.Observed{State: resource.Absent}
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{},
		Note: "containerd is not running, so its images are assumed to be unchanged; they are checked once it runs"}
	for _, want := range i.Images {
		if manifest := changes.Loaded[want.Name]; manifest != "" {
			o.Values[want.Name] = manifest
			o.Values[want.Name+" state"] = "complete"
			o.Values[want.Name+" pinned"] = pinned
		}
	}
	return o
}

func (i Images) wants(name string) bool {
	return slices.ContainsFunc(i.Images, func(w Image) bool { return w.Name == name })
}

// storedImage describes an image in containerd.
type storedImage struct {
	digest string // manifest digest
	state  string // "complete", "incomplete", "unavailable", "not unpacked" or "damaged"; empty if not desired
	pinned bool
}

// errNoContainerd means that containerd is not installed or not running.
var errNoContainerd = errors.New("containerd is not running")

// listTimeout limits how long containerd may take to list its images. It normally needs less than a second.
const listTimeout = 30 * time.Second

// list returns all of containerd's images for the kubelet. It checks the desired images the way "ctr images check" does
// (containerd's images.Check and image.IsUnpacked), because running ctr would cost more than all API calls together.
func (i Images) list(ctx context.Context, env *resource.Env) (map[string]storedImage, error) {
	if _, err := env.Files.Stat(i.socket()); errors.Is(err, fs.ErrNotExist) {
		return nil, errNoContainerd
	} else if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()

	stored, err := i.query(limited, env)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case limited.Err() != nil:
		return nil,
			fmt.Errorf(
				"containerd at %s did not list its images within %v; see \"journalctl -u containerd\"",
				i.socket(), listTimeout)
	case errors.Is(err, fs.ErrNotExist):
		return nil, errNoContainerd
	case err != nil:
		return nil, fmt.Errorf("listing images: %w; see \"journalctl -u containerd\"", err)
	}
	return stored, nil
}

// query returns containerd's images by name. For the desired images, it also sets the state, from their manifests and
// the snapshots of their layers.
func (i Images) query(ctx context.Context, env *resource.Env) (map[string]storedImage, error) {
	images, err := env.Containerd.Images(ctx, i.socket())
	if err != nil {
		return nil, err
	}

	stored := map[string]storedImage{}
	chains := map[string][]string{} // chain IDs of the layers of complete images, by image name
	for _, image := range images {
		entry := storedImage{digest: image.Digest, pinned: image.Labels[pinnedLabel] == pinned}
		if i.wants(image.Name) {
			if entry.state, chains[image.Name], err = i.state(ctx, env, image.Digest); err != nil {
				return nil, err
			}
		}
		stored[image.Name] = entry
	}

	allChains := slices.Concat(slices.Collect(maps.Values(chains))...)
	allChains = slices.Compact(slices.Sorted(slices.Values(allChains))) // images share layers
	damaged, err := env.Containerd.Damaged(ctx, i.socket(), allChains)
	if err != nil {
		return nil, err
	}

	for name, layers := range chains {
		entry := stored[name]
		for _, chain := range layers {
			if isDamaged, isUnpacked := damaged[chain]; !isUnpacked {
				entry.state = "not unpacked"
			} else if isDamaged {
				entry.state = "damaged"
			}
		}
		stored[name] = entry
	}
	return stored, nil
}

// state returns "unavailable" if an image's manifest is missing or corrupt, "incomplete" if its configuration is, and
// otherwise "complete" with the chain ID of each layer. The compressed layers need not be present. A blob that is not
// an image manifest, such as an index, cannot come from a bundle and counts as unavailable.
func (i Images) state(ctx context.Context, env *resource.Env, manifest string) (state string, chains []string,
	err error) {
	b, err := i.intactBlob(ctx, env, manifest)
	if err != nil || b == nil {
		return "unavailable", nil, err
	}

	var m imagespec.Manifest
	if err := json.Unmarshal(b, &m); err != nil || m.Config.Digest == "" {
		return "unavailable", nil, nil
	}
	b, err = i.intactBlob(ctx, env, m.Config.Digest.String())
	if err != nil || b == nil {
		return "incomplete", nil, err
	}

	var config imagespec.Image
	if err := json.Unmarshal(b, &config); err != nil {
		return "incomplete", nil, nil
	}
	for n := range config.RootFS.DiffIDs {
		chains = append(chains, chainID(config.RootFS.DiffIDs[:n+1]))
	}
	return "complete", chains, nil
}

// chainID returns the identifier of a stack of layers (OCI image specification, "Layer ChainID").
func chainID(layers []digest.Digest) string {
	chain := ""
	for n, l := range layers {
		if n == 0 {
			chain = l.String()
			continue
		}
		chain = resource.DigestOf([]byte(chain + " " + l.String()))
	}
	return chain
}

func (i Images) socket() string { return cmp.Or(i.Socket, "/run/containerd/containerd.sock") }

func (i Images) root() string { return cmp.Or(i.Root, "/var/lib/containerd") }

// imageComplete is the state of an image that containers can start from.
const imageComplete = "complete"

// Diff lists the images that are missing, different, incomplete or unpinned, and the pinned images that are no longer
// needed.
func (i Images) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, want := range i.Images {
		manifest := o.Value(want.Name)
		state := o.Value(want.Name + " state")
		switch {
		case manifest == "":
			changes = append(changes,
				resource.Change{What: want.Name, Old: "absent", New: "present", Action: resource.Load})
		case manifest != want.Manifest:
			changes = append(changes, resource.Change{What: want.Name, Old: resource.ShortDigest(manifest),
				New: resource.ShortDigest(want.Manifest)})
		case state != imageComplete:
			changes = append(changes,
				resource.Change{What: want.Name, Old: state, New: imageComplete, Action: resource.Load})
		case o.Value(want.Name+" pinned") == "" && !i.Unmanaged:
			changes = append(changes, resource.Change{What: want.Name, Old: "not pinned", New: pinned})
		}
	}

	// Observe reports each obsolete pin under the key "NAME needless".
	for _, key := range slices.Sorted(maps.Keys(o.Values)) {
		if name, ok := strings.CutSuffix(key, " needless"); ok {
			changes = append(changes, resource.Change{What: name, Old: pinned, New: "not pinned",
				Why: "no longer needed"})
		}
	}
	return changes
}

// Apply loads all missing images in one pass and pins them.
func (i Images) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	err := i.apply(ctx, env)
	if errors.Is(err, errNoContainerd) {
		return resource.TransientError{Err: fmt.Errorf("cannot load images: %w", err)}
	}
	return err
}

// apply loads and pins the desired images, unpins the obsolete ones, and verifies the result. It records its changes
// before it makes them, so that Undo also works after an interruption.
func (i Images) apply(ctx context.Context, env *resource.Env) error {
	stored, err := i.list(ctx, env)
	if err != nil {
		return err
	}
	if i.Unmanaged {
		return i.loadAndPin(ctx, env, stored)
	}
	changes, err := i.record().Read(env)
	if err != nil {
		return err
	}

	changes.add(i.Images, stored)
	if err := i.record().Write(env, changes); err != nil {
		return err
	}

	if err := i.loadAndPin(ctx, env, stored); err != nil {
		return err
	}
	for _, name := range i.obsoletePins(changes, stored) {
		if err := i.unpin(ctx, env, name); err != nil {
			return err
		}
	}

	o, err := i.Observe(ctx, env)
	if err != nil {
		return err
	}
	if remaining := i.Diff(o); len(remaining) > 0 {
		return fmt.Errorf("containerd loaded the images, but they still differ from the bundle: %s", remaining[0])
	}

	changes.Loaded = map[string]string{}
	for _, want := range i.Images {
		changes.Loaded[want.Name] = want.Manifest
	}
	return i.record().Write(env, changes)
}

// loadAndPin loads the images that are missing, different or incomplete, which also pins them. It then pins the others.
// Unmanaged images are never pinned.
func (i Images) loadAndPin(ctx context.Context, env *resource.Env, stored map[string]storedImage) error {
	var missing []Image
	var unpinned []string
	for _, want := range i.Images {
		switch image := stored[want.Name]; {
		case image.digest != want.Manifest || image.state != imageComplete:
			missing = append(missing, want)
		case !image.pinned && !i.Unmanaged:
			unpinned = append(unpinned, want.Name)
		}
	}

	if len(missing) > 0 {
		if err := i.load(ctx, env, missing); err != nil {
			return err
		}
	}
	for _, name := range unpinned {
		if err := i.pin(ctx, env, name); err != nil {
			return err
		}
	}
	return nil
}

// obsoletePins returns the images that Kubewright pinned, that are still pinned, and that are no longer needed.
func (i Images) obsoletePins(changes imageChanges, stored map[string]storedImage) []string {
	var names []string
	for _, name := range slices.Concat(changes.Brought, changes.Pinned) {
		if stored[name].pinned && i.needless(name) {
			names = append(names, name)
		}
	}
	return names
}

// pin protects an image from the kubelet's garbage collection.
func (i Images) pin(ctx context.Context, env *resource.Env, name string) error {
	return checkStopped(env.Containerd.Label(ctx, i.socket(), name, pinnedLabel, pinned))
}

// unpin clears the label that pin sets.
func (i Images) unpin(ctx context.Context, env *resource.Env, name string) error {
	return checkStopped(env.Containerd.Label(ctx, i.socket(), name, pinnedLabel, ""))
}

// checkStopped returns errNoContainerd if err shows that containerd stopped during a call, and err otherwise.
func checkStopped(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errNoContainerd
	}
	return err
}

// Undo removes the images that containerd did not have before. An image that existed with different content is only
// unpinned, because its original content is gone. If containerd is not running, no images can be removed.
func (i Images) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	changes, err := i.record().Read(env)
	if err != nil {
		return err
	}

	stored, err := i.list(ctx, env)
	if errors.Is(err, errNoContainerd) {
		return env.Files.Remove(i.record().Path)
	}
	if err != nil {
		return err
	}

	if toRemove := removable(stored, changes.Brought); len(toRemove) > 0 {
		if err := checkStopped(env.Containerd.Remove(ctx, i.socket(), toRemove)); err != nil {
			return err
		}
	}

	for _, name := range changes.Pinned {
		if stored[name].pinned {
			if err := i.unpin(ctx, env, name); err != nil {
				return err
			}
		}
	}
	return env.Files.Remove(i.record().Path)
}

// removable returns the images that Kubewright loaded and that still exist. It includes the aliases that containerd's
// CRI plugin gave them (the configuration digest), unless another name refers to the same image.
func removable(stored map[string]storedImage, brought []string) []string {
	var names []string
	digests := map[string]bool{} // the manifests whose aliases are removed
	for _, name := range brought {
		if image, ok := stored[name]; ok {
			names = append(names, name)
			digests[image.digest] = true
		}
	}

	isAlias := func(name string) bool { return strings.HasPrefix(name, "sha256:") }
	// An alias stays if an image that Kubewright did not load has the same manifest.
	for name, image := range stored {
		if !slices.Contains(brought, name) && !isAlias(name) {
			delete(digests, image.digest)
		}
	}

	for name, image := range stored {
		if isAlias(name) && digests[image.digest] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
