package crio

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// maxManifest is the largest manifest that registries must accept (OCI distribution specification).
const maxManifest = 4 << 20

// fetch returns the images' manifests, keyed by image name, and writes each of their blobs once to dir. It uses the
// layout of the "dir" transport of containers/image, which, unlike an OCI layout, also accepts Docker manifests.
func fetch(ctx context.Context, env *resource.Env, dir string, images []containerd.Image) (map[string][]byte, error) {
	manifests := map[string][]byte{}
	needed := map[digest.Digest]imagespec.Descriptor{}
	for _, image := range images {
		content, blobs, err := readManifest(ctx, env, image.Manifest)
		if err != nil {
			return nil, fmt.Errorf("fetching the manifest of %s: %w", image.Name, err)
		}
		manifests[image.Name] = content
		for _, b := range blobs {
			needed[b.Digest] = b
		}
	}

	progress := resource.Counted{What: "images", Env: env}
	var unpackedSize int64
	for _, b := range needed {
		progress.Total += b.Size
		unpackedSize += containerd.UnpackedSize(b.MediaType, b.Size)
	}

	// The disk must hold the blobs both compressed and unpacked.
	if err := resource.RequireDiskSpace(env, dir, progress.Total+unpackedSize, "loading images"); err != nil {
		return nil, err
	}

	for d := range needed {
		blob, err := env.Blob(ctx, d.String())
		if err == nil {
			progress.From = resource.Interruptible(ctx, blob)
			err = env.Files.Write(path.Join(dir, d.Encoded()), resource.Attributes{Mode: 0o600}, &progress)
			_ = blob.Close()
		}
		if err != nil {
			return nil, fmt.Errorf("fetching blob %s: %w", d, err)
		}
	}
	return manifests, nil
}

// writeManifests writes the manifest of an image to dir. If the image is named by the digest of a multi-platform index,
// it also writes that index, because CRI-O finds such an image only if the index is stored with it.
func writeManifests(ctx context.Context, env *resource.Env, dir string, image containerd.Image, manifest []byte) error {
	private := resource.Attributes{Mode: 0o600}
	name := "manifest.json"
	if _, digestInName, _ := strings.Cut(image.Name, "@"); digestInName != "" && digestInName != image.Manifest {
		index, err := env.Blob(ctx, digestInName)
		if err != nil {
			return fmt.Errorf("fetching the index of %s: %w", image.Name, err)
		}
		defer func() { _ = index.Close() }()
		if err := env.Files.Write(path.Join(dir, name), private, index); err != nil {
			return err
		}
		// The index has taken manifest.json, so the platform's manifest is named after its digest.
		name = strings.TrimPrefix(image.Manifest, "sha256:") + ".manifest.json"
	}
	return env.Files.Write(path.Join(dir, name), private, bytes.NewReader(manifest))
}

// readManifest fetches a manifest and returns it with the blobs that it references.
func readManifest(ctx context.Context, env *resource.Env, manifest string) ([]byte, []imagespec.Descriptor, error) {
	r, err := env.Blob(ctx, manifest)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = r.Close() }()

	content, err := io.ReadAll(io.LimitReader(r, maxManifest))
	if err != nil {
		return nil, nil, err
	}
	var m imagespec.Manifest
	if err := json.Unmarshal(content, &m); err != nil || m.Config.Digest == "" {
		return nil, nil, fmt.Errorf("blob %s is not an image manifest", manifest)
	}
	return content, append(m.Layers, m.Config), nil
}
