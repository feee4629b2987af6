package bundle

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"
)

// Export writes bundles and collections to w as a zstd-compressed tar archive of an OCI image layout, with the index
// before the blobs. The output is deterministic. Every blob is verified against its digest while it is copied. If
// progress is not nil, it is called with the bytes read so far and the total.
func (s *Store) Export(ctx context.Context, w io.Writer, bundles []*Bundle, progress func(bytes, total int64),
	collections ...*Collection) error {
	release, err := s.readLock(ctx)
	if err != nil {
		return err
	}
	defer release()

	root := rootIndex(slices.Clone(bundles))
	for _, c := range collections {
		root.Manifests = append(root.Manifests, c.descriptor)
	}

	index, err := json.MarshalIndent(root, "", "  ")
	if err != nil {
		return err
	}

	bundleBlobs, bundlesErr := s.reachable(root)
	blobs, err := s.reachableCollected(collectionsOf(root))
	if err := errors.Join(bundlesErr, err); err != nil {
		return fmt.Errorf("%w; run \"kubewright bundle verify\" for details", err)
	}
	maps.Copy(blobs, bundleBlobs)
	var total, bytesRead int64
	hashes := make([]v1.Hash, 0, len(blobs))
	for h, size := range blobs {
		hashes = append(hashes, h)
		total += size
	}

	slices.SortFunc(hashes, func(a, b v1.Hash) int { return strings.Compare(a.Hex, b.Hex) })
	count := func(n int64) {
		bytesRead += n
		if progress != nil {
			progress(bytesRead, total)
		}
	}

	// Use the fastest level, because most blobs are already compressed.
	compressor, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	archive := tar.NewWriter(compressor)
	if err := writeFile(archive, layoutFile, strings.NewReader(layoutContent), int64(len(layoutContent))); err != nil {
		return err
	}
	if err := writeFile(archive, indexFile, strings.NewReader(string(index)), int64(len(index))); err != nil {
		return err
	}

	for _, h := range hashes {
		from := s
		if _, inBundle := bundleBlobs[h]; !inBundle {
			from = s.Collected()
		}
		if err := from.exportBlob(ctx, archive, h, blobs[h], count); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressor.Close())
}

func writeFile(t *tar.Writer, name string, r io.Reader, size int64) error {
	if err := t.WriteHeader(&tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o644, Size: size,
		ModTime: time.Unix(0, 0), Format: tar.FormatPAX}); err != nil {
		return err
	}
	_, err := io.Copy(t, r)
	return err
}

// exportBlob copies the blob with digest h into the archive, and fails if its content does not match. count receives
// the number of bytes of each read.
func (s *Store) exportBlob(ctx context.Context, archive *tar.Writer, h v1.Hash, size int64, count func(int64)) error {
	f, err := os.Open(s.BlobPath(h))
	if err != nil {
		return fmt.Errorf("blob %s: %w; run \"kubewright bundle verify\" to see which parts are affected", h, err)
	}
	defer f.Close()

	sum := sha256.New()
	if err := writeFile(archive, "blobs/sha256/"+h.Hex,
		countingReader{ctx, io.TeeReader(io.LimitReader(f, size), sum), count}, size); err != nil {
		return fmt.Errorf("exporting blob %s: %w", h, err)
	}
	if hex.EncodeToString(sum.Sum(nil)) != h.Hex {
		return fmt.Errorf("blob %s is corrupt; run \"kubewright bundle verify\" to see which parts are affected", h)
	}
	return nil
}

// countingReader reports the number of bytes read, stops when its context is done, and wraps read failures in
// readError.
type countingReader struct {
	ctx   context.Context
	r     io.Reader
	count func(int64)
}

// readError distinguishes a failure to read the source of a copy from a failure to write the destination.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

func (c countingReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := c.r.Read(p)
	c.count(int64(n))
	if err != nil && err != io.EOF {
		err = readError{err}
	}
	return n, err
}
