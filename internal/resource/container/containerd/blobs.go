package containerd

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// contentPlugin names the directory, below containerd's root, that holds manifests, configurations and layers.
const contentPlugin = "io.containerd.content.v1.content"

// blobPath returns the file of a blob (blobPath in containerd's plugins/content/local).
func (i Images) blobPath(digest string) string {
	return path.Join(i.root(), contentPlugin, "blobs", strings.Replace(digest, ":", "/", 1))
}

// intactBlob returns the content of a small blob, or nil if it is missing or does not match its digest. containerd does
// not verify blobs when it reads them.
func (i Images) intactBlob(ctx context.Context, env *resource.Env, digest string) ([]byte, error) {
	b, err := env.Containerd.Blob(ctx, i.socket(), digest)
	if err != nil || resource.DigestOf(b) != digest {
		return nil, err
	}
	return b, nil
}

// rewriteBlobs replaces the files of the manifests and configurations that are corrupt after a load. containerd
// refuses to store a blob that its database lists, even if the file is missing. The repaired images are loaded again,
// because the CRI plugin reads an image only when its record changes.
func (i Images) rewriteBlobs(ctx context.Context, env *resource.Env, all []resource.ImageManifest,
	layer resource.LayerSource) error {
	var repaired []resource.ImageManifest
	for _, m := range all {
		intact := true
		for _, content := range [][]byte{m.Content, m.Configuration} {
			digest := resource.DigestOf(content)
			stored, err := i.intactBlob(ctx, env, digest)
			if err == nil && stored == nil {
				intact = false
				err = env.Files.Write(i.blobPath(digest), resource.Attributes{Mode: 0o444}, bytes.NewReader(content))
			}
			if err != nil {
				return fmt.Errorf("repairing %s: %w", m.Name, checkStopped(err))
			}
		}

		if !intact {
			repaired = append(repaired, m)
		}
	}

	if len(repaired) == 0 {
		return nil
	}
	return env.Containerd.Load(ctx, i.socket(), repaired, layer)
}
