package containerd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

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
		if !i.Unmanaged {
			m.Labels = map[string]string{pinnedLabel: pinned}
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

	source := layerSource{env: env, installed: files.InstalledPrograms(env),
		progress: resource.Counted{What: "images", Env: env}}
	var diskSpace int64
	for _, layer := range layersToUnpack(manifests, unpacked) {
		diskSpace += UnpackedSize(layer.MediaType, layer.Size)
		if _, installed := source.installed[layer.Digest]; !installed {
			source.progress.Total += layer.Size
		}
	}
	if err := resource.RequireDiskSpace(env, i.root(), diskSpace, "loading images"); err != nil {
		return err
	}

	layers := resource.LayerSource(source.open)
	// Images share unpacked layers by chain ID. Verify those of users' applications, so that a third party's image
	// cannot supply false content for another image's layer.
	if i.Collected || i.Unmanaged {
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

// layersToUnpack returns the layers whose chain IDs are not in unpacked. A layer that images share is returned once.
func layersToUnpack(manifests []resource.ImageManifest, unpacked map[string]bool) []resource.ImageLayer {
	var layers []resource.ImageLayer
	listed := map[string]bool{}
	for _, m := range manifests {
		for _, layer := range m.Layers {
			if !unpacked[layer.Chain] && !listed[layer.Chain] {
				listed[layer.Chain] = true
				layers = append(layers, layer)
			}
		}
	}
	return layers
}

// readManifest fetches an image's manifest and configuration, but not its layers.
func readManifest(ctx context.Context, env *resource.Env, image Image) (resource.ImageManifest, error) {
	m := resource.ImageManifest{Name: image.Name, Digest: image.Manifest}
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
		return m, fmt.Errorf("the image configuration lists %d layers, but the manifest lists %d",
			len(layers), len(manifest.Layers))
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
