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
	"slices"
	"syscall"

	"github.com/docker/go-units"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/base/limited"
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
	// holder is the image layout that has the blob: the staging area, unless the store already had it.
	holder *Store
}

// Imported lists what an import added to the store.
type Imported struct {
	Bundles     []*Bundle
	Collections []*Collection
}

// Import reads an archive written by Export and adds its bundles and collections to the store, or nothing if the
// archive is incomplete. Every blob is verified, and unreferenced blobs are dropped. Blobs that an interrupted import
// has already written are not written again. If progress is not nil, it is called with the blob bytes read so far.
func (s *Store) Import(ctx context.Context, r io.Reader, progress func(bytes int64)) (*Imported, error) {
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
	if err := s.adoptCollected(ctx, index, blobs); err != nil {
		return nil, err
	}
	if err := os.RemoveAll(staging.dir); err != nil {
		return nil, fmt.Errorf("removing temporary import files: %w", err)
	}

	added := &Imported{}
	added.Bundles, err = s.Publish(ctx, bundlesOf(index)...)
	if err == nil && len(collectionsOf(index)) > 0 {
		added.Collections, err = s.publishCollections(ctx, collectionsOf(index))
	}
	return added, err
}

// readExport reads an exported file to its end, stages the blobs that the store lacks, and returns the file's index. It
// also returns the size and location of each blob in the file. progress may be nil.
func (s *Store) readExport(ctx context.Context, r io.Reader, progress func(bytes int64)) (*v1.IndexManifest,
	map[v1.Hash]importedBlob, error) {
	decompressor, err := zstd.NewReader(r)
	if err != nil {
		return nil, nil, notAnExportError(err)
	}
	defer decompressor.Close()

	var bytesRead int64
	count := func(n int64) {
		bytesRead += n
		if progress != nil {
			progress(bytesRead)
		}
	}

	archive := tar.NewReader(decompressor)
	var index *v1.IndexManifest
	blobs := map[v1.Hash]importedBlob{}
	for first := true; ; first = false {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) && !first { // an empty archive is reported below
			break
		}

		switch {
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		case err != nil && index != nil: // the file started as an export
			return nil, nil, truncatedError(err)
		case err != nil:
			return nil, nil, notAnExportError(err)
		case header.Typeflag == tar.TypeDir:
			continue
		case header.Typeflag != tar.TypeReg:
			return nil, nil, notAnExportError(fmt.Errorf("%q is not a regular file", header.Name))
		case path.Clean(header.Name) == layoutFile:
			continue // the store writes its own
		case path.Clean(header.Name) == indexFile:
			if index, err = readIndex(archive); err != nil {
				return nil, nil, notAnExportError(err)
			}
			continue
		case index == nil:
			return nil, nil, notAnExportError(fmt.Errorf("%q comes before %s", header.Name, indexFile))
		}

		digest, holder, err := s.importBlob(ctx, header, archive, count)
		if err != nil {
			return nil, nil, err
		}
		blobs[digest] = importedBlob{size: header.Size, holder: holder}
	}

	if index == nil || len(bundlesOf(index)) == 0 {
		return nil, nil, notAnExportError(errors.New("it contains no bundles"))
	}
	return index, blobs, nil
}

// adoptBlobs moves the staged blobs that the bundles in index reference into the store. It fails if a referenced blob
// is missing.
func (s *Store) adoptBlobs(ctx context.Context, index *v1.IndexManifest, blobs map[v1.Hash]importedBlob) error {
	if err := s.walk(index, s.adopter(ctx, s, blobs)); err != nil {
		return err
	}
	return syncDir(filepath.Join(s.dir, "blobs", "sha256"))
}

// adoptCollected moves the imported blobs that the collections in index reference into the layout Collected. It fails
// if a referenced blob is missing.
func (s *Store) adoptCollected(ctx context.Context, index *v1.IndexManifest, blobs map[v1.Hash]importedBlob) error {
	collections := collectionsOf(index)
	to := s.Collected()
	if len(collections) == 0 {
		return nil
	}

	for _, d := range collections {
		if err := checkPrintable(d.Annotations[TitleAnnotation]); err != nil {
			return notAnExportError(err)
		}
	}

	release, err := to.Add(ctx)
	if err != nil {
		return err
	}
	defer release()

	if err := to.walkCollections(collections, s.adopter(ctx, to, blobs)); err != nil {
		return err
	}
	return syncDir(filepath.Join(to.dir, "blobs", "sha256"))
}

// adopter returns a visitor for a walk, which moves or copies each imported blob into the image layout to, and records
// the new location in blobs. This also repairs damaged blobs.
func (s *Store) adopter(ctx context.Context, to *Store,
	blobs map[v1.Hash]importedBlob) func(v1.Descriptor, string) (bool, error) {
	return func(d v1.Descriptor, what string) (bool, error) {
		blob, inFile := blobs[d.Digest]
		if inFile && blob.holder.dir != to.dir {
			var err error
			if blob.holder.dir == s.staging().dir {
				err = os.Rename(blob.holder.BlobPath(d.Digest), to.BlobPath(d.Digest))
			} else { // a bundle and a collection share the blob
				err = to.copyBlob(blob.holder, v1.Descriptor{Digest: d.Digest, Size: blob.size})
			}
			if err != nil {
				return false, fmt.Errorf("storing blob %s: %w", d.Digest, err)
			}
			blobs[d.Digest] = importedBlob{size: blob.size, holder: to}
		}

		if inFile && blob.size == d.Size {
			return true, nil
		}
		// The file does not have the blob with this size, which is acceptable only if the store has it.
		if err := to.Check(d.Digest, d.Size); err != nil {
			return false, fmt.Errorf("the file is incomplete: blob %s is %w; it is needed for %s", d.Digest, err, what)
		}
		return true, ctx.Err()
	}
}

func (s *Store) copyBlob(from *Store, d v1.Descriptor) error {
	blob, err := from.Blob(d.Digest)
	if err != nil {
		return err
	}
	defer func() { _ = blob.Close() }()
	return s.PutVerified(blob, d)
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

// importBlob verifies a blob against the digest in its file name and returns the digest, and the image layout that
// has the blob. It stages the blob unless the store already has it.
func (s *Store) importBlob(ctx context.Context, header *tar.Header, r io.Reader, count func(int64)) (digest v1.Hash,
	holder *Store, err error) {
	dir, name := path.Split(path.Clean(header.Name))
	want, err := v1.NewHash("sha256:" + name)
	if dir != "blobs/sha256/" || err != nil {
		return want, nil, notAnExportError(fmt.Errorf("it contains %q, which is not a blob", header.Name))
	}

	r = countingReader{ctx, r, count}
	var got v1.Hash
	holder = s.staging()
	layouts := []*Store{s, s.Collected(), holder}
	hasIntactCopy := func(l *Store) bool { return l.Check(want, header.Size) == nil }
	if i := slices.IndexFunc(layouts, hasIntactCopy); i >= 0 {
		holder = layouts[i]
		// The blob is already on disk, so only verify the copy in the file.
		sum := sha256.New()
		_, err = io.Copy(sum, r)
		got = v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum.Sum(nil))}
	} else if err = s.checkDiskSpace(header.Size); err == nil {
		got, _, err = s.staging().putAs(r, want)
	}

	switch {
	case ctx.Err() != nil:
		return want, nil, ctx.Err()
	case errors.As(err, &readError{}):
		return want, nil, truncatedError(err)
	case err != nil:
		return want, nil, fmt.Errorf("importing blob %s: %w", want, err)
	case got != want:
		return want, nil,
			fmt.Errorf(
				"the file is corrupt: blob %s has digest %s; copy it again and rerun the import, which resumes where it stopped", want, got)
	}
	return want, holder, nil
}

// checkDiskSpace returns ENOSPC if a blob of the given size does not fit. Checking in advance avoids filling the disk.
func (s *Store) checkDiskSpace(size int64) error {
	if free, known := freeBytes(s.unfinished()); known && uint64(size) > free {
		return fmt.Errorf("%s required: %w", units.BytesSize(float64(size)), syscall.ENOSPC)
	}
	return nil
}
