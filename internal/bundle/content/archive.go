package content

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
)

// The annotations that containerd and Docker put on the entries of index.json.
const (
	nameAnnotation    = "io.containerd.image.name"
	subjectAnnotation = "io.containerd.manifest.subject" // marks a signature or an attestation
)

// maxImageManifests limits the manifests and indexes that are read for one image.
const maxImageManifests = 256

var errUnnamedImage = errors.New(`an image in the archive has no name; save it by name and tag, as in ` +
	`"docker save example.com/app:1" or "skopeo copy SOURCE oci-archive:app.tar:example.com/app:1"`)

// ArchivedImage is a named image in an archive.
type ArchivedImage struct {
	// Name is the full name: "docker.io/library/nginx:1".
	Name string
	// Manifests has an entry for each platform whose blobs are all in the archive.
	Manifests []v1.Descriptor
}

// ManifestFor returns the digest of the image's manifest for a platform such as "linux/amd64".
func (i ArchivedImage) ManifestFor(platform string) (digest string, found bool) {
	d, found := choosePlatform(i.Manifests, platform)
	return d.Digest.String(), found
}

// Platforms returns the platforms that the image has.
func (i ArchivedImage) Platforms() []string {
	return lists.Map(i.Manifests, func(d v1.Descriptor) string { return d.Platform.String() })
}

// ReadArchive copies an image archive into a store, and returns its images, sorted by name. It accepts an OCI image
// layout or Docker's older format, as a tar file that may be compressed with gzip or zstd. Nothing in the store
// references the blobs, so the store should be a temporary one.
func ReadArchive(ctx context.Context, r io.Reader, store *bundle.Store) ([]ArchivedImage, error) {
	release, err := store.Add(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	files, err := storeArchive(ctx, r, store)
	if err != nil {
		return nil, err
	}

	entries, err := files.entries()
	if err != nil {
		return nil, err
	}
	if entries, err = namedEntries(entries); err != nil {
		return nil, err
	}

	manifests := map[string][]v1.Descriptor{}
	for _, e := range entries {
		found, err := files.manifestsOf(e.Descriptor)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", e.name, err)
		}
		manifests[e.name] = append(manifests[e.name], found...)
	}
	return lists.Map(slices.Sorted(maps.Keys(manifests)), func(name string) ArchivedImage {
		return ArchivedImage{Name: name, Manifests: manifests[name]}
	}), nil
}

// archiveEntry is a manifest or an index that an archive lists. Its name may be empty.
type archiveEntry struct {
	v1.Descriptor
	name string
}

// entries returns the entries of index.json, or else those of manifest.json. Docker and containerd write both, but only
// the former has all platforms.
func (f archiveFiles) entries() ([]archiveEntry, error) {
	if index, found := f.find("index.json"); found {
		return f.layoutEntries(index)
	}
	if list, found := f.find("manifest.json"); found {
		return f.dockerEntries(list)
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(f.byPath)), digestInPath.MatchString) {
		return nil, fmt.Errorf("it has neither index.json nor manifest.json at its top: %w", errDamagedArchive)
	}
	return nil, errNotAnArchive
}

// layoutEntries returns the entries of an OCI image layout.
func (f archiveFiles) layoutEntries(file v1.Descriptor) (entries []archiveEntry, err error) {
	var index v1.IndexManifest
	if err := f.decode(file, &index); err != nil {
		return nil, fmt.Errorf("parsing index.json: %w", err)
	}
	for _, d := range index.Manifests {
		if d.Annotations[subjectAnnotation] != "" {
			continue
		}
		name := d.Annotations[imagespec.AnnotationRefName]
		if !strings.ContainsAny(name, "/:") { // only a tag
			name = ""
		}
		entries = append(entries, archiveEntry{Descriptor: d, name: cmp.Or(d.Annotations[nameAnnotation], name)})
	}
	return entries, nil
}

// dockerEntries returns the entries of Docker's older format, which has no manifests. It stores one for each image.
func (f archiveFiles) dockerEntries(file v1.Descriptor) (entries []archiveEntry, err error) {
	var list tarball.Manifest
	if err := f.decode(file, &list); err != nil {
		return nil, errNotAnArchive // many programs have a manifest.json
	}
	for _, image := range list {
		manifest, err := f.putManifest(image)
		if err != nil {
			return nil, err
		}
		entries = append(entries, archiveEntry{Descriptor: manifest})
		for _, name := range image.RepoTags {
			entries = append(entries, archiveEntry{Descriptor: manifest, name: name})
		}
	}
	return entries, nil
}

// putManifest stores an OCI manifest for an image in Docker's older format. The same image always gets the same digest.
func (f archiveFiles) putManifest(image tarball.Descriptor) (v1.Descriptor, error) {
	var blobs []v1.Descriptor
	for _, name := range append([]string{image.Config}, image.Layers...) {
		blob, found := f.find(name)
		if !found {
			return v1.Descriptor{}, fmt.Errorf("the file %.100q is missing: %w", name, errDamagedArchive)
		}
		blobs = append(blobs, blob)
	}

	m := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1, Config: blobs[0], Layers: blobs[1:]}
	m.Config.MediaType = types.OCIConfigJSON
	content, err := json.Marshal(m)
	if err != nil {
		return v1.Descriptor{}, err
	}
	digest, size, err := f.store.Put(bytes.NewReader(content))
	f.sizes[digest] = size
	return v1.Descriptor{MediaType: m.MediaType, Digest: digest, Size: size}, err
}

// namedEntries returns the entries that have a name, with that name in full. Each image must have at least one.
func namedEntries(entries []archiveEntry) (named []archiveEntry, err error) {
	hasName := map[v1.Hash]bool{}
	for _, e := range entries {
		if e.name == "" || digestPattern.MatchString(e.name) { // containerd also lists an image under its ID
			continue
		}
		ref, err := parseReference(e.name)
		if err != nil {
			return nil, err
		}
		if ref.digest != "" && ref.digest != e.Digest.String() {
			return nil, fmt.Errorf("the archive has %s with another digest, %s; save the image under a tag", ref,
				e.Digest)
		}
		hasName[e.Digest] = true
		named = append(named, archiveEntry{Descriptor: e.Descriptor, name: ref.String()})
	}

	if slices.ContainsFunc(entries, func(e archiveEntry) bool { return !hasName[e.Digest] }) {
		return nil, errUnnamedImage
	}
	if len(named) == 0 {
		return nil, errors.New("the archive has no images")
	}
	return named, nil
}

// manifestsOf returns the usable manifests at or below an entry, with their platforms. An exported index also lists the
// platforms that were not exported, so an unusable manifest is an error only if none is left.
func (f archiveFiles) manifestsOf(top v1.Descriptor) (manifests []v1.Descriptor, err error) {
	var firstErr error
	queue := []v1.Descriptor{top}
	for i := 0; i < min(len(queue), maxImageManifests); i++ {
		d := queue[i]
		if d.MediaType.IsIndex() {
			var index v1.IndexManifest
			firstErr = cmp.Or(firstErr, f.decode(d, &index))
			queue = append(queue, index.Manifests...)
			continue
		}

		platform, err := f.checkImage(d)
		firstErr = cmp.Or(firstErr, err)
		if err != nil || platform.OS == "unknown" { // BuildKit's attestations have that platform
			continue
		}
		if i > 0 && d.Platform != nil { // only an index offers a choice of variants
			platform.Variant = d.Platform.Variant
		}
		d.Platform = &platform
		manifests = append(manifests, d)
	}

	if len(manifests) == 0 {
		return nil, cmp.Or(firstErr, errors.New("the artifact is not a container image"))
	}
	return manifests, nil
}

// checkImage verifies that the archive has all blobs of a manifest, and returns its OS and architecture.
func (f archiveFiles) checkImage(d v1.Descriptor) (v1.Platform, error) {
	content, err := f.read(d)
	if err != nil {
		return v1.Platform{}, err
	}
	m, err := parseManifest(&remote.Descriptor{Descriptor: d, Manifest: content})
	if err != nil {
		return v1.Platform{}, err
	}
	var config struct {
		OS, Architecture string
		RootFS           v1.RootFS
	}
	if err := f.decode(m.Config, &config); err != nil {
		return v1.Platform{}, fmt.Errorf("reading the image configuration: %w", err)
	}

	for i, l := range m.Layers {
		// Docker's older format states a layer's digest only in the configuration.
		isPlain := strings.HasSuffix(string(l.MediaType), "tar")
		if !f.has(l) || i >= len(config.RootFS.DiffIDs) || (isPlain && l.Digest != config.RootFS.DiffIDs[i]) {
			return v1.Platform{}, fmt.Errorf("layer %d is missing or has other content: %w", i+1, errDamagedArchive)
		}
	}
	return v1.Platform{OS: config.OS, Architecture: config.Architecture}, nil
}
