// Package containerd manages the images in containerd. It holds the code that applies to no other container runtime.
package containerd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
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

// imagesRecord stores the information that Undo needs.
var imagesRecord = resource.Record[imageChanges]{
	Path: resource.Dir + "/images.json", IfRemoved: "the images will be left in containerd when the host is reset",
}

// imageChanges lists what Kubewright changed in containerd. It is written before an image is loaded or pinned.
type imageChanges struct {
	// Brought lists the images that containerd did not have before.
	Brought []string `json:"brought,omitempty"`
	// Pinned lists the images that containerd already had, but unpinned.
	Pinned []string `json:"pinned,omitempty"`
	// Loaded maps image names to the manifest digests that containerd had after the last Apply.
	Loaded map[string]string `json:"loaded,omitempty"`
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
	there, err := i.list(ctx, env)
	stopped := errors.Is(err, errNoContainerd)
	if !stopped && i.reportedDamage(ctx, env, err) != "" {
		return resource.Observed{State: resource.Absent}, nil // the store is rebuilt first
	}
	if err != nil && !stopped {
		return resource.Observed{}, err
	}

	r, err := i.record().Read(env)
	if err != nil {
		return resource.Observed{}, err
	}
	if stopped {
		return i.lastKnown(env, r), nil
	}

	o := resource.Observed{State: resource.Absent, Values: map[string]string{}}
	for _, want := range i.Images {
		if is, ok := there[want.Name]; ok {
			o.State = resource.Present
			o.Values[want.Name] = is.digest
			o.Values[want.Name+" state"] = is.state
			if is.pinned {
				o.Values[want.Name+" pinned"] = pinned
			}
		}
	}

	for _, name := range slices.Concat(r.Brought, r.Pinned) {
		if there[name].pinned && i.needless(name) {
			o.Values[name+" needless"] = pinned
		}
	}
	return o, nil
}

// lastKnown returns the recorded images for use while containerd is not running, provided its data directory still
// exists. The images are checked again once containerd runs.
func (i Images) lastKnown(env *resource.Env, r imageChanges) resource.Observed {
	if _, err := env.Files.Stat(i.root()); err != nil || len(r.Loaded) == 0 {
		return resource.Observed{State: resource.Absent}
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{},
		Note: "containerd is not running, so its images are assumed to be unchanged; they are checked once it runs"}
	for _, want := range i.Images {
		if is := r.Loaded[want.Name]; is != "" {
			o.Values[want.Name] = is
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

	there, err := i.query(limited, env)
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
	return there, nil
}

func (i Images) query(ctx context.Context, env *resource.Env) (map[string]storedImage, error) {
	images, err := env.Containerd.Images(ctx, i.socket())
	if err != nil {
		return nil, err
	}

	there := map[string]storedImage{}
	chains := map[string][]string{} // chain IDs of the layers of complete images, by image name
	for _, image := range images {
		h := storedImage{digest: image.Digest, pinned: image.Labels[pinnedLabel] == pinned}
		if i.wants(image.Name) {
			if h.state, chains[image.Name], err = i.state(ctx, env, image.Digest); err != nil {
				return nil, err
			}
		}
		there[image.Name] = h
	}

	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(chains))...))))
	unpacked, err := env.Containerd.Unpacked(ctx, i.socket(), all)
	if err != nil {
		return nil, err
	}
	damaged, err := env.Containerd.Damaged(ctx, i.socket(), all)
	if err != nil {
		return nil, err
	}

	for name, layers := range chains {
		h := there[name]
		for _, chain := range layers {
			if !unpacked[chain] {
				h.state = "not unpacked"
			} else if damaged[chain] {
				h.state = "damaged"
			}
		}
		there[name] = h
	}
	return there, nil
}

// state reports whether an image's manifest and configuration are intact and, if so, returns the chain ID of each
// layer. The compressed layers need not be present. A blob that is not an image manifest, such as an index, cannot come
// from a bundle and counts as unavailable.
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
		is := o.Value(want.Name)
		state := o.Value(want.Name + " state")
		switch {
		case is == "":
			changes = append(changes,
				resource.Change{What: want.Name, Old: "absent", New: "present", Action: resource.Load})
		case is != want.Manifest:
			changes = append(changes, resource.Change{What: want.Name, Old: resource.ShortDigest(is),
				New: resource.ShortDigest(want.Manifest)})
		case state != imageComplete:
			changes = append(changes,
				resource.Change{What: want.Name, Old: state, New: imageComplete, Action: resource.Load})
		case o.Value(want.Name+" pinned") == "":
			changes = append(changes, resource.Change{What: want.Name, Old: "not pinned", New: pinned})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		if name, ok := strings.CutSuffix(name, " needless"); ok {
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

func (i Images) apply(ctx context.Context, env *resource.Env) error {
	there, err := i.list(ctx, env)
	if err != nil {
		return err
	}
	r, err := i.record().Read(env)
	if err != nil {
		return err
	}

	var missing []Image
	var unpinned []string
	for _, want := range i.Images {
		is, ok := there[want.Name]
		known := slices.Contains(r.Brought, want.Name) || slices.Contains(r.Pinned, want.Name)
		if !ok && !known {
			r.Brought = append(r.Brought, want.Name)
		} else if !is.pinned && !known {
			r.Pinned = append(r.Pinned, want.Name)
		}

		switch {
		case is.digest != want.Manifest || is.state != imageComplete:
			missing = append(missing, want)
		case !is.pinned:
			unpinned = append(unpinned, want.Name)
		}
	}

	if err := i.record().Write(env, r); err != nil {
		return err
	}
	if len(missing) > 0 {
		if err := i.load(ctx, env, missing); err != nil {
			return err
		}
	}

	for _, name := range unpinned {
		if err := i.label(ctx, env, name, pinned); err != nil {
			return err
		}
	}

	for _, name := range slices.Concat(r.Brought, r.Pinned) {
		if there[name].pinned && i.needless(name) {
			if err := i.label(ctx, env, name, ""); err != nil {
				return err
			}
		}
	}

	o, err := i.Observe(ctx, env)
	if err != nil {
		return err
	}
	if left := i.Diff(o); len(left) > 0 {
		return fmt.Errorf("containerd loaded the images, but they still differ from the bundle: %s", left[0])
	}

	r.Loaded = map[string]string{}
	for _, want := range i.Images {
		r.Loaded[want.Name] = want.Manifest
	}
	return i.record().Write(env, r)
}

// label sets an image's pinned label to value.
func (i Images) label(ctx context.Context, env *resource.Env, name, value string) error {
	return checkStopped(env.Containerd.Label(ctx, i.socket(), name, pinnedLabel, value))
}

// checkStopped returns errNoContainerd if err shows that containerd stopped during a call, and err otherwise.
func checkStopped(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errNoContainerd
	}
	return err
}

// load imports images into containerd. A layer is not transferred if containerd has already unpacked it, or if a binary
// on the host was installed from it.
func (i Images) load(ctx context.Context, env *resource.Env, images []Image) error {
	var manifests []resource.ImageManifest
	var chains []string
	for _, image := range images {
		m, err := readManifest(ctx, env, image)
		if err != nil {
			return fmt.Errorf("%s: %w", image.Name, err)
		}
		manifests = append(manifests, m)
		for _, l := range m.Layers {
			chains = append(chains, l.Chain)
		}
	}

	unpacked, err := env.Containerd.Unpacked(ctx, i.socket(), chains)
	if err != nil {
		return checkStopped(err)
	}

	from := layerSource{env: env, installed: files.InstalledPrograms(env),
		progress: resource.Counted{What: "images", Env: env}}
	var room int64
	for _, m := range manifests {
		for _, l := range m.Layers {
			if !unpacked[l.Chain] {
				unpacked[l.Chain] = true
				room += l.Size * UnpackedFactor
				if _, there := from.installed[l.Digest]; !there {
					from.progress.Total += l.Size
				}
			}
		}
	}

	if err := resource.RequireDiskSpace(env, i.root(), room, "loading images"); err != nil {
		return err
	}

	layers := resource.LayerSource(from.open)
	if i.Collected {
		layers = verifiedLayers(layers)
	}
	err = env.Containerd.Load(ctx, i.socket(), manifests, layers)
	if err == nil {
		err = i.rewriteBlobs(ctx, env, manifests, layers)
	}
	if err != nil {
		return fmt.Errorf("loading images: %w", err)
	}
	return nil
}

// readManifest fetches an image's manifest and configuration, but not its layers.
func readManifest(ctx context.Context, env *resource.Env, image Image) (resource.ImageManifest, error) {
	m := resource.ImageManifest{Name: image.Name, Digest: image.Manifest,
		Labels: map[string]string{pinnedLabel: pinned}}
	var err error
	if m.Content, err = readBlob(ctx, env.Blob, image.Manifest, maxManifest); err != nil {
		return m, fmt.Errorf("fetching the manifest: %w", err)
	}

	var manifest imagespec.Manifest
	if err := json.Unmarshal(m.Content, &manifest); err != nil || manifest.Config.Digest == "" {
		return m, fmt.Errorf("blob %s is not an image manifest", image.Manifest)
	}

	// An OCI manifest may omit its media type.
	m.MediaType = cmp.Or(manifest.MediaType, imagespec.MediaTypeImageManifest)
	m.Config = manifest.Config
	if m.Configuration, err = readBlob(ctx, env.Blob, m.Config.Digest.String(), maxManifest); err != nil {
		return m, fmt.Errorf("fetching the image configuration: %w", err)
	}

	var config imagespec.Image
	if err := json.Unmarshal(m.Configuration, &config); err != nil {
		return m, fmt.Errorf("parsing the image configuration: %w", err)
	}
	layers := config.RootFS.DiffIDs
	if len(layers) != len(manifest.Layers) {
		return m, fmt.Errorf("the image configuration lists %d layers, but the manifest lists %d", len(layers), len(manifest.Layers))
	}

	for n, l := range manifest.Layers {
		m.Layers = append(m.Layers, resource.ImageLayer{Digest: l.Digest.String(), MediaType: l.MediaType, Size: l.Size,
			Parent: chainID(layers[:n]), Chain: chainID(layers[:n+1])})
	}
	return m, nil
}

// maxManifest is the size limit for a manifest. Registries need not accept more (4 MiB, OCI distribution
// specification).
const maxManifest = 4 << 20

// readBlob reads a small blob.
func readBlob(ctx context.Context, blob resource.BlobSource, digest string, limit int64) ([]byte, error) {
	r, err := blob(ctx, digest)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("blob %s is larger than %d bytes", digest, limit)
	}
	return b, err
}

// Undo removes the images that containerd did not have before. An image that existed with different content is only
// unpinned, because its original content is gone. If containerd is not running, no images can be removed.
func (i Images) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	r, err := i.record().Read(env)
	if err != nil {
		return err
	}

	there, err := i.list(ctx, env)
	if errors.Is(err, errNoContainerd) {
		return env.Files.Remove(i.record().Path)
	}
	if err != nil {
		return err
	}

	if gone := removable(there, r.Brought); len(gone) > 0 {
		if err := checkStopped(env.Containerd.Remove(ctx, i.socket(), gone)); err != nil {
			return err
		}
	}

	for _, name := range r.Pinned {
		if there[name].pinned {
			if err := i.label(ctx, env, name, ""); err != nil {
				return err
			}
		}
	}
	return env.Files.Remove(i.record().Path)
}

// removable returns the images that Kubewright loaded and that still exist. It includes the aliases that containerd's
// CRI plugin gave them (the configuration digest), unless another name refers to the same image.
func removable(there map[string]storedImage, brought []string) []string {
	var gone []string
	digests := map[string]bool{}
	for _, name := range brought {
		if is, ok := there[name]; ok {
			gone = append(gone, name)
			digests[is.digest] = true
		}
	}

	for name, is := range there {
		if !slices.Contains(brought, name) && !strings.HasPrefix(name, "sha256:") {
			delete(digests, is.digest)
		}
	}

	for name, is := range there {
		if strings.HasPrefix(name, "sha256:") && digests[is.digest] {
			gone = append(gone, name)
		}
	}
	slices.Sort(gone)
	return slices.Compact(gone)
}
