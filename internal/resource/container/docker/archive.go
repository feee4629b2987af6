package docker

import (
	"archive/tar"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// maxManifest is the largest manifest that registries must accept (OCI distribution specification).
const maxManifest = 4 << 20

// archive is a set of images in the "docker save" format. Layers stay compressed, and shared layers are included once.
type archive struct {
	images []archiveEntry
	blobs  []imagespec.Descriptor
	size   int64 // total size of the blobs
	// unpackedSize estimates the disk space that the unpacked blobs need.
	unpackedSize int64
}

// archiveEntry is an entry of manifest.json.
type archiveEntry struct {
	Config           string
	RepoTags, Layers []string
}

// add reads an image's manifest, and adds the image and those of its blobs that the archive does not have yet.
func (a *archive) add(ctx context.Context, env *resource.Env, image containerd.Image) error {
	blob, err := env.Blob(ctx, image.Manifest)
	if err != nil {
		return err
	}
	defer func() { _ = blob.Close() }()

	content, err := io.ReadAll(io.LimitReader(blob, maxManifest))
	if err != nil {
		return err
	}
	var manifest imagespec.Manifest
	if err := json.Unmarshal(content, &manifest); err != nil {
		return fmt.Errorf("blob %s is not an image manifest: %w", image.Manifest, err)
	}

	// In the archive, each blob is named after its digest. The image's configuration comes first, then its layers.
	var names []string
	for _, descriptor := range slices.Insert(manifest.Layers, 0, manifest.Config) {
		if err := descriptor.Digest.Validate(); err != nil {
			return fmt.Errorf("invalid manifest %s: %w", image.Manifest, err)
		}
		names = append(names, descriptor.Digest.Encoded())
		if !slices.ContainsFunc(a.blobs, func(d imagespec.Descriptor) bool { return d.Digest == descriptor.Digest }) {
			a.blobs = append(a.blobs, descriptor)
			a.size += descriptor.Size
			a.unpackedSize += containerd.UnpackedSize(descriptor.MediaType, descriptor.Size)
		}
	}
	config := names[0]
	layers := names[1:]
	a.images = append(a.images, archiveEntry{Config: config, RepoTags: []string{image.Name}, Layers: layers})
	return nil
}

// write writes the archive to w. manifest.json is written last, so that Docker loads nothing unless all blobs were
// verified.
func (a *archive) write(ctx context.Context, env *resource.Env, w io.Writer) error {
	tarWriter := tar.NewWriter(w)
	progress := resource.Counted{What: "images", Total: a.size, Env: env}
	for _, b := range a.blobs {
		if err := tarWriter.WriteHeader(&tar.Header{Name: b.Digest.Encoded(), Mode: 0o600, Size: b.Size}); err != nil {
			return err
		}

		blob, err := env.Blob(ctx, b.Digest.String())
		if err != nil {
			return fmt.Errorf("fetching blob %s: %w", b.Digest, err)
		}
		progress.From = resource.Interruptible(ctx, blob)
		_, err = io.Copy(tarWriter, &progress)
		_ = blob.Close()
		if err != nil {
			return err
		}
	}

	manifest, err := json.Marshal(a.images)
	if err != nil {
		return err
	}
	header := &tar.Header{Name: "manifest.json", Mode: 0o600, Size: int64(len(manifest))}
	if err := tarWriter.WriteHeader(header); err != nil {
		return err
	}
	if _, err := tarWriter.Write(manifest); err != nil {
		return err
	}
	return tarWriter.Close()
}
