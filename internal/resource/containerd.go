package resource

import (
	"context"
	"io"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"
)

// Containerd is the part of containerd's native API (github.com/containerd/containerd/api) that resources use, in the
// kubelet's namespace. Sockets are given as paths. If nothing listens on the socket, the error matches fs.ErrNotExist.
type Containerd interface {
	// Images returns all images.
	Images(ctx context.Context, socket string) ([]ContainerdImage, error)
	// Blob returns the content of a small blob (up to maxManifest), or nil if it does not exist.
	Blob(ctx context.Context, socket, digest string) ([]byte, error)
	// Unpacked reports which layer chains (OCI image specification, "Layer ChainID") the default snapshotter has.
	Unpacked(ctx context.Context, socket string, chains []string) (map[string]bool, error)
	// Damaged reports which of the layer chains that Load unpacked have lost files since. The result has an entry
	// for each chain that is unpacked, and no other. It fails if the snapshotter has lost its record of a chain.
	Damaged(ctx context.Context, socket string, chains []string) (map[string]bool, error)
	// PluginErrors returns "TYPE.ID: error" for each plugin that failed to load, in the order of loading.
	PluginErrors(ctx context.Context, socket string) ([]string, error)
	// Load imports and unpacks images, reading missing and damaged layers from layer. Because files other than the
	// socket may be missing, Load reports a stopped containerd as errNoContainerd instead of fs.ErrNotExist.
	Load(ctx context.Context, socket string, all []ImageManifest, layer LayerSource) error
	// Label sets a label on an image. An empty value removes the label.
	Label(ctx context.Context, socket, image, label, value string) error
	// Remove deletes images and the content that is no longer referenced. Missing images are ignored.
	Remove(ctx context.Context, socket string, images []string) error
}

// BlobSource returns content by digest ("sha256:…"), like Env.Blob.
type BlobSource func(ctx context.Context, digest string) (io.ReadCloser, error)

// LayerSource returns a layer as an uncompressed tar archive.
type LayerSource func(ctx context.Context, l ImageLayer) (io.ReadCloser, error)

// ImageManifest describes an image: its manifest, configuration and layers.
type ImageManifest struct {
	Name      string // fully qualified
	Digest    string // digest of the manifest
	MediaType string
	Content   []byte
	Labels    map[string]string // labels to set on the image

	Config        imagespec.Descriptor
	Configuration []byte // content that Config describes
	Layers        []ImageLayer
}

// ImageLayer describes one layer of an image.
type ImageLayer struct {
	Digest    string // digest of the transferred blob
	MediaType string // media type of the blob
	Size      int64  // size of the blob in bytes
	Parent    string // chain ID of the layers below (OCI image specification); empty for the first layer
	Chain     string // chain ID including this layer
}

// ContainerdImage is a named image in containerd.
type ContainerdImage struct {
	Name   string
	Digest string // digest of the manifest
	Labels map[string]string
}
