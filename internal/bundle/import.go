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
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/docker/go-units"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/limited"
)

// maxIndex is the size limit in bytes for indexes and manifests, which are read into memory.
const maxIndex = 64 << 20

// importLockFile is locked while an import uses the staging area.
const importLockFile = "import.lock"

// staging returns the area where an import keeps new blobs until it knows which of them its bundles reference. Writing
// them straight to the store would not work: unreferenced blobs could not be removed afterwards, because another
// command may already rely on them. The area outlives a failed import so that the next import can resume; Prune removes
// it.
func (s *Store) staging() *Store { return &Store{dir: filepath.Join(s.unfinished(), "import")} }

// importedBlob is a blob from the imported file whose digest has been verified.
type importedBlob struct {
	size int64
	// staged is false if the store already has the blob.
	staged bool
}

// Import reads an archive written by Export and adds either all of its bundles to the store or none. Every blob is
// verified, and blobs that no bundle references are dropped. Blobs that an interrupted import has already written are
// not written again. If progress is not nil, it is called with the number of blob bytes read so far.
func (s *Store) Import(ctx context.Context, r io.Reader, progress func(bytes int64)) ([]*Bundle, error) {
	release, err := s.Add(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	unlock, err := s.lock(ctx, importLockFile, false, "another command is importing into")
	if err != nil {
		return nil, err
	}
	defer unlock()
	staging := s.staging()
	for _, dir := range []string{filepath.Join(staging.dir, "blobs", "sha256"), staging.unfinished()} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, fmt.Errorf("preparing the import: %w", err)
		}
	}
	index, blobs, err := s.readExport(ctx, r, progress)
	if err != nil {
		return nil, err
	}
	if err := s.adoptBlobs(ctx, index, blobs); err != nil {
		return nil, err
	}
	if err := os.RemoveAll(staging.dir); err != nil {
		return nil, fmt.Errorf("removing temporary import files: %w", err)
	}
	return s.Publish(ctx, bundlesOf(index)...)
}

// readExport reads an exported file to its end, stages the blobs that the store lacks, and returns the file's index.
func (s *Store) readExport(ctx context.Context, r io.Reader, progress func(bytes int64)) (*v1.IndexManifest,
	map[v1.Hash]importedBlob, error) {
	z, err := zstd.NewReader(r)
	if err != nil {
		return nil, nil, notAnExportError(err)
	}
	defer z.Close()
	var read int64
	count := func(n int64) {
		if read += n; progress != nil {
			progress(read)
		}
	}
	t := tar.NewReader(z)
	var index *v1.IndexManifest
	blobs := map[v1.Hash]importedBlob{}
	for first := true; ; first = false {
		h, err := t.Next()
		if errors.Is(err, io.EOF) && !first {
			break
		}
		switch {
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case err != nil && index != nil:
			return nil, nil, truncatedError(err)
		case err != nil:
			return nil, nil, notAnExportError(err)
		case h.Typeflag == tar.TypeDir:
		case h.Typeflag != tar.TypeReg:
			return nil, nil, notAnExportError(fmt.Errorf("%q is not a regular file", h.Name))
		case path.Clean(h.Name) == layoutFile:
		case path.Clean(h.Name) == indexFile:
			if index, err = readIndex(t); err != nil {
				return nil, nil, notAnExportError(err)
			}
		default:
			if index == nil {
				return nil, nil, notAnExportError(fmt.Errorf("%q comes before %s", h.Name, indexFile))
			}
			digest, staged, err := s.importBlob(ctx, h, t, count)
			if err != nil {
				return nil, nil, err
			}
			blobs[digest] = importedBlob{size: h.Size, staged: staged}
		}
	}
	if index == nil || len(bundlesOf(index)) == 0 {
		return nil, nil, notAnExportError(errors.New("it contains no bundles"))
	}
	return index, blobs, nil
}

// adoptBlobs moves the staged blobs that the bundles in index reference into the store. It fails if a referenced blob
// is missing.
func (s *Store) adoptBlobs(ctx context.Context, index *v1.IndexManifest, blobs map[v1.Hash]importedBlob) error {
	err := s.walk(index, func(d v1.Descriptor, what string) (bool, error) {
		blob, inFile := blobs[d.Digest]
		if blob.staged {
			// This also repairs a damaged blob in the store.
			if err := os.Rename(s.staging().BlobPath(d.Digest), s.BlobPath(d.Digest)); err != nil {
				return false, fmt.Errorf("storing blob %s: %w", d.Digest, err)
			}
			blobs[d.Digest] = importedBlob{size: blob.size}
		}
		if inFile && blob.size == d.Size {
			return true, nil
		}
		if err := s.Check(d.Digest, d.Size); err != nil {
			return false, fmt.Errorf("the file is incomplete: blob %s is %w; it is needed for %s", d.Digest, err, what)
		}
		return true, ctx.Err()
	})
	if err != nil {
		return err
	}
	return syncDir(filepath.Join(s.dir, "blobs", "sha256"))
}

func notAnExportError(err error) error {
	return fmt.Errorf("not a file written by \"kubewright bundle export\": %w", err)
}

func truncatedError(err error) error {
	return fmt.Errorf(
		"the file is corrupt or truncated: %w; copy it again and rerun the import, which resumes where it stopped", err)
}

func readIndex(r io.Reader) (*v1.IndexManifest, error) {
	b, err := limited.ReadAll(r, maxIndex)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", indexFile, err)
	}
	var index v1.IndexManifest
	if err := json.Unmarshal(b, &index); err != nil {
		return nil, fmt.Errorf("%s: %w", indexFile, err)
	}
	return &index, nil
}

// importBlob verifies a blob against the digest in its file name and returns the digest. It stages the blob unless the
// store already has it.
func (s *Store) importBlob(ctx context.Context, h *tar.Header, r io.Reader, count func(int64)) (digest v1.Hash,
	staged bool, err error) {
	dir, name := path.Split(path.Clean(h.Name))
	want, err := v1.NewHash("sha256:" + name)
	if dir != "blobs/sha256/" || err != nil {
		return want, false, notAnExportError(fmt.Errorf("it contains %q, which is not a blob", h.Name))
	}
	r = countingReader{ctx, r, count}
	var got v1.Hash
	staged = s.Check(want, h.Size) != nil
	if !staged || s.staging().Check(want, h.Size) == nil {
		sum := sha256.New()
		_, err = io.Copy(sum, r)
		got = v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum.Sum(nil))}
	} else if err = s.checkDiskSpace(h.Size); err == nil {
		got, _, err = s.staging().putAs(r, want)
	}
	switch {
	case ctx.Err() != nil:
		return want, false, ctx.Err()
	case errors.As(err, &readError{}):
		return want, false, truncatedError(err)
	case err != nil:
		return want, false, fmt.Errorf("importing blob %s: %w", want, err)
	case got != want:
		return want, false,
			fmt.Errorf(
				"the file is corrupt: blob %s has digest %s; copy it again and rerun the import, which resumes where it stopped", want, got)
	}
	return want, staged, nil
}

// checkDiskSpace returns ENOSPC if a blob of the given size does not fit. Checking in advance avoids filling the disk.
func (s *Store) checkDiskSpace(size int64) error {
	if free, known := freeBytes(s.unfinished()); known && uint64(size) > free {
		return fmt.Errorf("%s required: %w", units.BytesSize(float64(size)), syscall.ENOSPC)
	}
	return nil
}
