package containerd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// layerSource provides the layers of a bundle's images, either from a binary that was installed from the same blob or
// from the bundle.
type layerSource struct {
	env       *resource.Env
	installed map[string]files.Stamp // keyed by blob digest
	progress  resource.Counted       // combined progress of all transferred layers, which are read in sequence
}

// open returns a layer as an uncompressed tar archive. If a program on the host was installed from the same blob, it
// builds the archive from that program instead of transferring the blob.
func (s *layerSource) open(ctx context.Context, l resource.ImageLayer) (io.ReadCloser, error) {
	if p, ok := s.installed[l.Digest]; ok {
		return p.Archive(ctx, s.env)
	}

	blob, err := s.env.Blob(ctx, l.Digest)
	if err != nil {
		return nil, fmt.Errorf("fetching blob %s: %w", l.Digest, err)
	}
	s.progress.From = resource.Interruptible(ctx, blob)
	layer, err := decompress(s.env.Decompressors, l.MediaType, &s.progress)
	if err != nil {
		_ = blob.Close()
		return nil, err
	}
	return &blobLayer{ReadCloser: layer, compressed: &s.progress, blob: blob}, nil
}

// blobLayer returns io.EOF only after it has read the compressed blob to its end, which verifies the blob.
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

// decompress returns a reader for the tar archive of a layer (OCI image specification,
// "application/vnd.oci.image.layer.v1.tar").
func decompress(d *resource.Decompressors, mediaType string, r io.Reader) (io.ReadCloser, error) {
	switch {
	case strings.HasSuffix(mediaType, "zstd"):
		return d.Open(r)
	case strings.HasSuffix(mediaType, "gzip"):
		return gzip.NewReader(r)
	case strings.HasSuffix(mediaType, "tar"):
		return io.NopCloser(r), nil
	}
	return nil, fmt.Errorf("unsupported layer media type %s", mediaType)
}
