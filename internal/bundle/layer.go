package bundle

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// WalkLayer verifies an image layer or a ProgramLayer, and calls visit for each of its entries, with a cleaned name.
func (s *Store) WalkLayer(ctx context.Context, blob Blob, visit func(*tar.Header, io.Reader) error) error {
	release, err := s.readLock(ctx)
	if err != nil {
		return err
	}
	defer release()
	if err := s.Check(blob.Digest, blob.Size); err != nil {
		return fmt.Errorf("blob %s is %w; run \"kubewright bundle verify\" for details", blob.Digest, err)
	}
	return s.walkVerifiedLayer(ctx, blob, visit)
}

// walkVerifiedLayer decompresses a layer and calls visit for each of its entries, with a cleaned name. The caller must
// have verified the blob's digest.
func (s *Store) walkVerifiedLayer(ctx context.Context, blob Blob, visit func(*tar.Header, io.Reader) error) error {
	f, err := s.Blob(blob.Digest)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	archive, err := decompressLayer(f, string(blob.MediaType))
	if err != nil {
		return err
	}
	defer func() { _ = archive.Close() }()

	for entries := tar.NewReader(archive); ctx.Err() == nil; {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		h.Name = path.Clean(h.Name)
		if err := visit(h, entries); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func decompressLayer(r io.Reader, mediaType string) (io.ReadCloser, error) {
	switch {
	case strings.HasSuffix(mediaType, "tar"):
		return io.NopCloser(r), nil
	case strings.HasSuffix(mediaType, "gzip"):
		return gzip.NewReader(r)
	}
	z, err := zstd.NewReader(r)
	if err != nil {
		return nil, err
	}
	return z.IOReadCloser(), nil
}
