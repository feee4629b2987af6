package containerd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// layerSource gives layers of images of a bundle: from a binary that was installed of the same blob, or from the
// bundle.
type layerSource struct {
	env       *resource.Env
	installed map[string]files.Stamp // by digest of the blob
	progress  resource.Counted       // of all that travel: they come one after the other, and are told of as one
}

// open is a resource.LayerSource.
func (s *layerSource) open(ctx context.Context, l resource.ImageLayer) (io.ReadCloser, error) {
	if p, ok := s.installed[l.Digest]; ok {
		return p.Archive(ctx, s.env)
	}
	blob, err := s.env.Blob(ctx, l.Digest)
	if err != nil {
		return nil, fmt.Errorf("getting the blob %s: %w", l.Digest, err)
	}
	s.progress.From = resource.Interruptible(ctx, blob)
	layer, err := decompress(s.env.Decompressors, l.MediaType, &s.progress)
	if err != nil {
		_ = blob.Close()
		return nil, err
	}
	return &blobLayer{layer, &s.progress, blob}, nil
}

// blobLayer ends without an error only after the blob did, which is verified by then.
type blobLayer struct {
	io.ReadCloser
	compressed io.Reader
	blob       io.Closer
}

func (l *blobLayer) Read(b []byte) (int, error) {
	n, err := l.ReadCloser.Read(b)
	if err == io.EOF { //nolint:errorlint // readers return it as it is
		if _, err := io.Copy(io.Discard, l.compressed); err != nil {
			return n, err
		}
	}
	return n, err
}

func (l *blobLayer) Close() error {
	_ = l.ReadCloser.Close()
	return l.blob.Close()
}

// decompress reads a layer of an image (OCI image specification, "application/vnd.oci.image.layer.v1.tar").
func decompress(d *resource.Decompressors, mediaType string, r io.Reader) (io.ReadCloser, error) {
	switch {
	case strings.HasSuffix(mediaType, "zstd"):
		return d.Open(r)
	case strings.HasSuffix(mediaType, "gzip"):
		return gzip.NewReader(r)
	case strings.HasSuffix(mediaType, "tar"):
		return io.NopCloser(r), nil
	}
	return nil, fmt.Errorf("it is %s, which nobody here can read", mediaType)
}
