package containerd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/kubewright/kubewright/internal/resource"
)

// record returns the record of the resource. Collected images have their own, so that neither resource unpins the
// images of the other.
func (i Images) record() resource.Record[imageChanges] {
	if i.Collected {
		return resource.Record[imageChanges]{Path: resource.Dir + "/collected-images-containerd.json"}
	}
	return imagesRecord
}

// needless reports whether an image that this resource pinned must be unpinned.
func (i Images) needless(name string) bool { return !i.wants(name) && !slices.Contains(i.Spared, name) }

// Unpin unpins all images that the resource pinned, and removes its record. If containerd is not running, as during a
// reset, it only removes the record.
func (i Images) Unpin(ctx context.Context, env *resource.Env) error {
	changes, err := i.record().Read(env)
	if err != nil {
		return err
	}
	i.Images = nil // no image is wanted any more, so all images except those in i.Spared are needless
	stored, err := i.list(ctx, env)
	if err != nil && !errors.Is(err, errNoContainerd) {
		return err
	}

	for _, name := range slices.Concat(changes.Brought, changes.Pinned) {
		if stored[name].pinned && i.needless(name) {
			if err := i.unpin(ctx, env, name); err != nil {
				return err
			}
		}
	}
	return env.Files.Remove(i.record().Path)
}

// verifiedLayers returns a source that checks each unpacked layer against its chain ID. containerd shares layers by
// that ID, so a third party's image could otherwise supply the files of another image.
func verifiedLayers(source resource.LayerSource) resource.LayerSource {
	return func(ctx context.Context, l resource.ImageLayer) (io.ReadCloser, error) {
		r, err := source(ctx, l)
		if err != nil {
			return nil, err
		}
		return verifiedLayer{ReadCloser: r, layer: l, sum: digest.SHA256.Digester()}, nil
	}
}

type verifiedLayer struct {
	io.ReadCloser
	layer resource.ImageLayer
	sum   digest.Digester
}

// Read hashes the content, and fails at its end unless the digest gives the layer's chain ID (OCI image specification,
// "Layer ChainID").
func (v verifiedLayer) Read(p []byte) (int, error) {
	n, err := v.ReadCloser.Read(p)
	_, _ = v.sum.Hash().Write(p[:n]) // a hash never fails
	if !errors.Is(err, io.EOF) {
		return n, err
	}

	chain := v.sum.Digest().String()
	if v.layer.Parent != "" {
		chain = resource.DigestOf([]byte(v.layer.Parent + " " + chain))
	}
	if chain != v.layer.Chain {
		return n, fmt.Errorf("the layer's content has the digest %s, which the image configuration does not list",
			v.sum.Digest())
	}
	return n, err
}
