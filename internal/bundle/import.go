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

	unlock, err := s.lock(ctx, importLockFile, exclusiveLock, "another command is importing into")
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
		if errors.Is(err, io.EOF) && !first { // io.EOF before the first entry means that the file is not an export
			break
		}

		// An export holds the layout file and the index, followed by blobs. Only a blob gets past this switch.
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

// adopter returns a callback for Store.walk or Store.walkCollections that moves or copies each imported blob into the
// image layout destination, where it replaces any damaged copy. blobs holds the blobs of the imported file, and is
// updated with their new location. The callback fails if a blob is in neither the file nor destination.
func (s *Store) adopter(ctx context.Context, destination *Store,
	blobs map[v1.Hash]importedBlob) func(v1.Descriptor, string) (bool, error) {
	return func(d v1.Descriptor, what string) (bool, error) {
		blob, inFile := blobs[d.Digest]
		if inFile && blob.holder.dir != destination.dir {
			var err error
			if blob.holder.dir == s.staging().dir {
				err = os.Rename(blob.holder.BlobPath(d.Digest), destination.BlobPath(d.Digest))
			} else { // a bundle and a collection share the blob
				err = destination.copyBlob(blob.holder, v1.Descriptor{Digest: d.Digest, Size: blob.size})
			}
			if err != nil {
				return false, fmt.Errorf("storing blob %s: %w", d.Digest, err)
			}
			blobs[d.Digest] = importedBlob{size: blob.size, holder: destination}
		}

		if inFile && blob.size == d.Size {
			return true, nil
		}
		// The file does not have the blob with this size, which is acceptable only if the store has it.
		if err := destination.Check(d.Digest, d.Size); err != nil {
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

// importBlob reads a blob of an exported file from r, and verifies it against the digest in its file name. It writes
// the blob to the staging area unless an intact copy is already on disk. It returns the digest, and the image layout
// that now has the blob. count receives the number of bytes of each read.
func (s *Store) importBlob(ctx context.Context, header *tar.Header, r io.Reader, count func(int64)) (digest v1.Hash,
	holder *Store, err error) {
	dir, name := path.Split(path.Clean(header.Name))
	want, err := v1.NewHash("sha256:" + name)
	if dir != "blobs/sha256/" || err != nil {
		return want, nil, notAnExportError(fmt.Errorf("it contains %q, which is not a blob", header.Name))
	}

	r = countingReader{ctx, r, count}
	var got v1.Hash
	layouts := []*Store{s, s.Collected(), s.staging()}
	hasIntactCopy := func(l *Store) bool { return l.Check(want, header.Size) == nil }
	if i := slices.IndexFunc(layouts, hasIntactCopy); i >= 0 {
		holder = layouts[i]
		// The blob is already on disk, so only verify the copy in the file.
		sum := sha256.New()
		_, err = io.Copy(sum, r)
		got = v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum.Sum(nil))}
	} else {
		holder = s.staging()
		err = s.checkDiskSpace(header.Size)
		if err == nil {
			got, _, err = holder.putAs(r, want)
		}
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
