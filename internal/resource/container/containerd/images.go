// Package containerd is what can be true of containerd alone, and of no other container runtime: which images it holds.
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

// Images are images of a bundle that containerd has for the kubelet: complete, and kept from garbage collection. They
// are one resource, because containerd tells of all at once, and what they share travels once. A machine has one such
// resource.
type Images struct {
	Images []Image `json:"images"`
	// Socket of containerd; /run/containerd/containerd.sock if empty.
	Socket string `json:"socket,omitempty"`
	// Root is where containerd has its data; /var/lib/containerd if empty.
	Root string `json:"root,omitempty"`
	// Snapshotter is that of the kubelet's containers, where it is not containerd's own choice.
	Snapshotter string `json:"snapshotter,omitempty"`
}

// Image is an image of a bundle.
type Image struct {
	Name string `json:"name"` // in full: "registry.k8s.io/pause:3.10.2"
	// Manifest is the digest ("sha256:…") of its manifest, which names the rest. All are blobs.
	Manifest string `json:"manifest"`
}

const (
	// criNamespace is where the kubelet's images are (containerd's internal/cri/constants).
	criNamespace = "k8s.io"
	// pinnedLabel keeps an image from the kubelet's garbage collection (containerd's internal/cri/labels).
	pinnedLabel = "io.cri-containerd.pinned"
	pinned      = "pinned"
	// UnpackedFactor is how much disk space a layer takes, as a multiple of what travels (Go binaries compressed by
	// zstd are a quarter of their size).
	UnpackedFactor = 4
)

// imagesRecord is what Undo needs to know.
var imagesRecord = resource.Record[broughtImages]{
	Path: resource.Dir + "/images.json", IfRemoved: "the images in containerd will be left alone when Kubewright goes",
}

// broughtImages is written before an image comes or is pinned.
type broughtImages struct {
	// Brought are names that containerd did not have before.
	Brought []string `json:"brought,omitempty"`
	// Pinned are names that it had, but not pinned.
	Pinned []string `json:"pinned,omitempty"`
	// Loaded are the digests of manifests, by name, that it had when it was looked at last.
	Loaded map[string]string `json:"loaded,omitempty"`
}

// ID is the same everywhere.
func (Images) ID() resource.ID { return resource.ID{Kind: "images", Name: "containerd"} }

// Observe finds for each image that containerd has the digest of its manifest, by name; "NAME pinned", and "NAME
// state": "complete", or what containerd says instead. Those of other bundles that are still pinned are "NAME
// needless".
func (i Images) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	there, err := i.list(ctx, env)
	stopped := errors.Is(err, errNoContainerd)
	if err != nil && !stopped {
		return resource.Observed{}, err
	}
	r, err := imagesRecord.Read(env)
	if err != nil {
		return resource.Observed{}, err
	}
	if stopped {
		return i.unseen(env, r), nil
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
		if there[name].pinned && !i.wants(name) {
			o.Values[name+" needless"] = pinned
		}
	}
	return o, nil
}

// unseen is what is known where containerd does not run: what it had when it did, as long as its data is there. It is
// looked at again when it runs.
func (i Images) unseen(env *resource.Env, r broughtImages) resource.Observed {
	if _, err := env.Files.Stat(cmp.Or(i.Root, "/var/lib/containerd")); err != nil || len(r.Loaded) == 0 {
		return resource.Observed{State: resource.Absent}
	}
	o := resource.Observed{State: resource.Present, Values: map[string]string{},
		Note: "containerd does not run, so its images are taken to be those that it had; they are looked at when it " +
			"does"}
	for _, want := range i.Images {
		if is := r.Loaded[want.Name]; is != "" {
			o.Values[want.Name], o.Values[want.Name+" state"], o.Values[want.Name+" pinned"] = is, "complete", pinned
		}
	}
	return o
}

func (i Images) wants(name string) bool {
	return slices.ContainsFunc(i.Images, func(w Image) bool { return w.Name == name })
}

// heldImage is what containerd has under a name.
type heldImage struct {
	digest string // of the manifest
	state  string // "complete", "incomplete", "unavailable", "not unpacked"; empty for those that are not wanted
	pinned bool
}

// errNoContainerd says that containerd is not installed or does not run.
var errNoContainerd = errors.New("containerd does not run")

// listTime is how long containerd may take to say what it has. It does in a fraction of a second.
const listTime = 30 * time.Second

// list asks containerd for all images it has for the kubelet. How those are that are wanted is looked at as "ctr images
// check" does (containerd's images.Check and image.IsUnpacked): a program that is executed for it costs more than all
// questions together.
func (i Images) list(ctx context.Context, env *resource.Env) (map[string]heldImage, error) {
	if _, err := env.Files.Stat(i.socket()); errors.Is(err, fs.ErrNotExist) {
		return nil, errNoContainerd
	} else if err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	there, err := i.ask(limited, env)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case limited.Err() != nil:
		return nil,
			fmt.Errorf(
				"containerd at %s does not say within %v which images it has; "+
					"\"journalctl -u containerd\" may say more",
				i.socket(), listTime)
	case errors.Is(err, fs.ErrNotExist):
		return nil, errNoContainerd
	case err != nil:
		return nil, fmt.Errorf("asking for images: %w; \"journalctl -u containerd\" may say more", err)
	}
	return there, nil
}

func (i Images) ask(ctx context.Context, env *resource.Env) (map[string]heldImage, error) {
	images, err := env.Containerd.Images(ctx, i.socket())
	if err != nil {
		return nil, err
	}
	there := map[string]heldImage{}
	chains := map[string]string{} // of complete images, by name
	for _, image := range images {
		h := heldImage{digest: image.Digest, pinned: image.Labels[pinnedLabel] == pinned}
		if i.wants(image.Name) {
			if h.state, chains[image.Name], err = i.state(ctx, env, image.Digest); err != nil {
				return nil, err
			}
		}
		there[image.Name] = h
	}
	maps.DeleteFunc(chains, func(_, chain string) bool { return chain == "" })
	unpacked, err := env.Containerd.Unpacked(ctx, i.socket(), i.Snapshotter, slices.Sorted(maps.Values(chains)))
	if err != nil {
		return nil, err
	}
	for name, chain := range chains {
		if h := there[name]; !unpacked[chain] {
			h.state = "not unpacked"
			there[name] = h
		}
	}
	return there, nil
}

// state says whether what describes an image is there, and the chain of its layers if it is. Layers need not be kept as
// they travelled. What is no manifest, an index for one, is not what a bundle has.
func (i Images) state(ctx context.Context, env *resource.Env, manifest string) (state, chain string, err error) {
	b, err := env.Containerd.Blob(ctx, i.socket(), manifest)
	if err != nil || b == nil {
		return "unavailable", "", err
	}
	var m imagespec.Manifest
	if err := json.Unmarshal(b, &m); err != nil || m.Config.Digest == "" {
		return "unavailable", "", nil
	}
	if b, err = env.Containerd.Blob(ctx, i.socket(), m.Config.Digest.String()); err != nil || b == nil {
		return "incomplete", "", err
	}
	var config imagespec.Image
	if err := json.Unmarshal(b, &config); err != nil {
		return "incomplete", "", nil
	}
	return "complete", chainID(config.RootFS.DiffIDs), nil
}

// chainID names layers on top of each other (OCI image specification, "Layer ChainID").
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

// What an image becomes that cannot be used as it is.
const (
	imageThere = "present"
	imageWhole = "complete"
)

// LacksImage says of a change of Images that containers of the image cannot be started before it.
func LacksImage(c resource.Change) bool { return c.New == imageThere || c.New == imageWhole }

// Diff names each image that is not there as it shall be, and those that are pinned and that nothing asks for.
func (i Images) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, want := range i.Images {
		is, state := o.Value(want.Name), o.Value(want.Name+" state")
		switch {
		case is == "":
			changes = append(changes, resource.Change{What: want.Name, Old: "absent", New: imageThere})
		case is != want.Manifest:
			changes = append(changes, resource.Change{What: want.Name, Old: resource.ShortDigest(is),
				New: resource.ShortDigest(want.Manifest)})
		case state != "complete":
			changes = append(changes, resource.Change{What: want.Name, Old: state, New: imageWhole})
		case o.Value(want.Name+" pinned") == "":
			changes = append(changes, resource.Change{What: want.Name, Old: "not pinned", New: pinned})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.Values)) {
		if name, ok := strings.CutSuffix(name, " needless"); ok {
			changes = append(changes, resource.Change{What: name, Old: pinned, New: "not pinned",
				Why: "nothing asks for it any more"})
		}
	}
	return changes
}

// Apply loads, all at once, what is missing, and pins.
func (i Images) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	err := i.apply(ctx, env)
	if errors.Is(err, errNoContainerd) {
		return resource.TransientError{Err: fmt.Errorf("images cannot be loaded: %w", err)}
	}
	return err
}

func (i Images) apply(ctx context.Context, env *resource.Env) error {
	there, err := i.list(ctx, env)
	if err != nil {
		return err
	}
	r, err := imagesRecord.Read(env)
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
		case is.digest != want.Manifest || is.state != "complete":
			missing = append(missing, want)
		case !is.pinned:
			unpinned = append(unpinned, want.Name)
		}
	}
	if err := imagesRecord.Write(env, r); err != nil {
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
		if there[name].pinned && !i.wants(name) {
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
		return fmt.Errorf("containerd took the images, but not all is as it shall be: %s", left[0])
	}
	r.Loaded = map[string]string{}
	for _, want := range i.Images {
		r.Loaded[want.Name] = want.Manifest
	}
	return imagesRecord.Write(env, r)
}

// label says of an image whether it is pinned.
func (i Images) label(ctx context.Context, env *resource.Env, name, value string) error {
	return lost(env.Containerd.Label(ctx, i.socket(), name, pinnedLabel, value))
}

// lost says that containerd ended while it was worked with, if that is so.
func lost(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return errNoContainerd
	}
	return err
}

// load has containerd take images in. Layers that it has unpacked do not travel, and neither do those of which a
// program was installed.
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
	unpacked, err := env.Containerd.Unpacked(ctx, i.socket(), i.Snapshotter, chains)
	if err != nil {
		return lost(err)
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
	if err := resource.NeedRoom(env, cmp.Or(i.Root, "/var/lib/containerd"), room, "loading images"); err != nil {
		return err
	}
	if err := env.Containerd.Load(ctx, i.socket(), i.Snapshotter, manifests, from.open); err != nil {
		return fmt.Errorf("loading images: %w", err)
	}
	return nil
}

// readManifest gets the manifest of an image, and what that names but layers.
func readManifest(ctx context.Context, env *resource.Env, image Image) (resource.ImageManifest, error) {
	m := resource.ImageManifest{Name: image.Name, Digest: image.Manifest,
		Labels: map[string]string{pinnedLabel: pinned}}
	var err error
	if m.Content, err = readBlob(ctx, env.Blob, image.Manifest, maxManifest); err != nil {
		return m, fmt.Errorf("getting its manifest: %w", err)
	}
	var manifest imagespec.Manifest
	if err := json.Unmarshal(m.Content, &manifest); err != nil || manifest.Config.Digest == "" {
		return m, fmt.Errorf("the blob %s is no manifest of an image", image.Manifest)
	}
	m.MediaType, m.Config = manifest.MediaType, manifest.Config
	if m.Configuration, err = readBlob(ctx, env.Blob, m.Config.Digest.String(), maxManifest); err != nil {
		return m, fmt.Errorf("getting its configuration: %w", err)
	}
	var config imagespec.Image
	if err := json.Unmarshal(m.Configuration, &config); err != nil {
		return m, fmt.Errorf("reading its configuration: %w", err)
	}
	layers := config.RootFS.DiffIDs
	if len(layers) != len(manifest.Layers) {
		return m, fmt.Errorf("its configuration names %d layers, its manifest %d", len(layers), len(manifest.Layers))
	}
	for n, l := range manifest.Layers {
		m.Layers = append(m.Layers, resource.ImageLayer{Digest: l.Digest.String(), MediaType: l.MediaType, Size: l.Size,
			Parent: chainID(layers[:n]), Chain: chainID(layers[:n+1])})
	}
	return m, nil
}

// maxManifest is more than registries accept for a manifest (4 MiB, OCI distribution specification).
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
		err = fmt.Errorf("the blob %s has more than %d bytes", digest, limit)
	}
	return b, err
}

// Undo removes the images that containerd did not have before. One that it had with another content stays as it is, no
// longer pinned: what it was is gone. Where containerd does not run, nothing can be removed from it.
func (i Images) Undo(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	r, err := imagesRecord.Read(env)
	if err != nil {
		return err
	}
	there, err := i.list(ctx, env)
	if errors.Is(err, errNoContainerd) {
		return env.Files.Remove(imagesRecord.Path)
	}
	if err != nil {
		return err
	}
	if gone := removable(there, r.Brought); len(gone) > 0 {
		if err := lost(env.Containerd.Remove(ctx, i.socket(), gone)); err != nil {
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
	return env.Files.Remove(imagesRecord.Path)
}

// removable are those of the brought images that are there, and the names that containerd's CRI gave them, by digest of
// their configuration, where no other name leads to the same image.
func removable(there map[string]heldImage, brought []string) []string {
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
