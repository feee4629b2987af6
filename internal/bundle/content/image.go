package content

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
)

// imageDownload copies one image into the store. Manifests stay unchanged, so that their digests remain valid.
type imageDownload struct {
	from *repository
	to   *bundle.Store
}

// fetchImage downloads an image for each of the given platforms that the registry offers, and records the stored
// manifests in image. It fails if the registry offers none of the platforms.
func (a Access) fetchImage(ctx context.Context, to *bundle.Store, ref reference, platforms []string,
	image *bundle.CollectedImage) error {
	from, err := a.repository(ref.repository, authn.DefaultKeychain)
	if err != nil {
		return err
	}
	download := imageDownload{from: from, to: to}
	topManifest, err := from.manifest(ctx, cmp.Or(ref.digest, ref.tag))
	if err != nil {
		return err
	}

	if topManifest.MediaType.IsIndex() {
		image.Manifests, err = download.fromIndex(ctx, topManifest, platforms)
	} else {
		image.Manifests, err = download.single(ctx, topManifest, platforms)
	}

	switch {
	case err != nil:
		return err
	case len(image.Manifests) == 0:
		return fmt.Errorf("the image does not exist for %s", strings.Join(platforms, " or "))
	case topManifest.MediaType.IsIndex() && ref.digest != "":
		// The image is named by the digest of its index, so keep the index too.
		var noPlatform *v1.Platform
		index, err := download.putManifest(topManifest, noPlatform)
		image.Index = &index
		return err
	}
	return nil
}

// fromIndex stores the images that the multi-platform index top lists for the platforms, and returns the descriptors of
// their manifests. It skips platforms that the index lacks.
func (d imageDownload) fromIndex(ctx context.Context, top *remote.Descriptor, platforms []string) (list []v1.Descriptor,
	err error) {
	var index v1.IndexManifest
	if err := json.Unmarshal(top.Manifest, &index); err != nil {
		return nil, fmt.Errorf("parsing the index: %w", err)
	}

	for _, platform := range platforms {
		entry, found := choosePlatform(index.Manifests, platform)
		if !found {
			continue
		}
		manifest, err := d.from.manifest(ctx, entry.Digest.String())
		if err != nil {
			return nil, err
		}

		m, err := parseManifest(manifest)
		if err != nil {
			return nil, err
		}
		stored, err := d.putImage(ctx, manifest, m, platform)
		if err != nil {
			return nil, err
		}
		list = append(list, stored)
	}
	return list, nil
}

// choosePlatform returns the index entry for a platform. It ignores variants that need newer processors, such as
// amd64/v3.
func choosePlatform(entries []v1.Descriptor, platform string) (v1.Descriptor, bool) {
	for _, e := range entries {
		if p := e.Platform; p != nil && p.OS+"/"+p.Architecture == platform &&
			slices.Contains([]string{"", "v1", "v8"}, p.Variant) {
			return e, true
		}
	}
	return v1.Descriptor{}, false
}

// single stores an image without an index if its configuration names one of the platforms. It returns the descriptor of
// its manifest, or nothing if the image is for another platform.
func (d imageDownload) single(ctx context.Context, manifest *remote.Descriptor, platforms []string) ([]v1.Descriptor,
	error) {
	m, err := parseManifest(manifest)
	if err != nil {
		return nil, err
	}
	if err := d.putBlob(ctx, m.Config); err != nil {
		return nil, err
	}

	content, err := limited.ReadFile(d.to.BlobPath(m.Config.Digest), maxManifest)
	if err != nil {
		return nil, err
	}

	var config struct{ OS, Architecture string }
	if err := json.Unmarshal(content, &config); err != nil {
		return nil, fmt.Errorf("parsing the image configuration: %w", err)
	}
	platform := config.OS + "/" + config.Architecture
	if !slices.Contains(platforms, platform) {
		return nil, nil
	}
	stored, err := d.putImage(ctx, manifest, m, platform)
	return []v1.Descriptor{stored}, err
}

// parseManifest decodes an image manifest, and rejects manifests that nodes could not load.
func parseManifest(d *remote.Descriptor) (m v1.Manifest, err error) {
	if !d.MediaType.IsImage() {
		return m, fmt.Errorf("the manifest type %s is not supported", d.MediaType)
	}
	if err := json.Unmarshal(d.Manifest, &m); err != nil {
		return m, fmt.Errorf("parsing the manifest: %w", err)
	}
	if !m.Config.MediaType.IsConfig() || m.Config.Size > maxManifest {
		return m, errors.New("the artifact is not a container image")
	}

	supported := []types.MediaType{types.DockerLayer, types.DockerUncompressedLayer, types.OCILayer, types.OCILayerZStd,
		types.OCIUncompressedLayer}
	for _, l := range m.Layers {
		if !slices.Contains(supported, l.MediaType) {
			return m, fmt.Errorf("the layer type %s is not supported", l.MediaType)
		}
	}
	return m, nil
}

func (d imageDownload) putImage(ctx context.Context, manifest *remote.Descriptor, m v1.Manifest,
	platform string) (v1.Descriptor, error) {
	for _, blob := range append([]v1.Descriptor{m.Config}, m.Layers...) {
		if err := d.putBlob(ctx, blob); err != nil {
			return v1.Descriptor{}, err
		}
	}
	os, architecture, _ := strings.Cut(platform, "/")
	return d.putManifest(manifest, &v1.Platform{OS: os, Architecture: architecture})
}

func (d imageDownload) putManifest(manifest *remote.Descriptor, platform *v1.Platform) (v1.Descriptor, error) {
	digest, size, err := d.to.Put(bytes.NewReader(manifest.Manifest))
	return v1.Descriptor{MediaType: manifest.MediaType, Digest: digest, Size: size, Platform: platform}, err
}

// putBlob downloads a blob unless the store has an intact copy.
func (d imageDownload) putBlob(ctx context.Context, blob v1.Descriptor) error {
	if blob.Digest.Algorithm != "sha256" || blob.Size < 0 {
		return errors.New("the manifest lists a blob without a SHA-256 digest and a size")
	}
	if d.to.Check(blob.Digest, blob.Size) == nil {
		return nil
	}
	content, err := d.from.blob(ctx, blob.Digest)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }()
	return d.to.PutVerified(content, blob)
}
