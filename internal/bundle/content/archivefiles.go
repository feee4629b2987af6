package content

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"regexp"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
)

// The limits of an image archive.
const (
	maxArchiveEntries = 20_000
	maxArchiveSize    = 1 << 40 // unpacked, in bytes
)

var (
	errNotAnArchive = errors.New(`not an image archive; create one with "docker save", "podman save", ` +
		`"ctr images export" or skopeo`)
	errDamagedArchive = errors.New("the archive is truncated or damaged; save or copy it again")
)

// digestInPath matches the path of a blob or a layer.
var digestInPath = regexp.MustCompile(`[0-9a-f]{64}`)

// archiveMember matches the paths that image archives use. Other files are not stored, so that a tar file of a whole
// file system is refused quickly.
var archiveMember = regexp.MustCompile(digestInPath.String() + `|^([^/]+/)?[^/]+\.(json|tar|tar\.gz|tgz)$`)

// archiveFiles holds the files of an image archive as blobs of a store.
type archiveFiles struct {
	store *bundle.Store
	// byPath describes each file. The media type is the one that the file would have as a layer.
	byPath map[string]v1.Descriptor
	// links maps the path of each link to its target. "docker save" links layers that occur twice.
	links map[string]string
	sizes map[v1.Hash]int64
}

// storeArchive copies the files of a tar archive, which may be compressed, into a store in one pass.
func storeArchive(ctx context.Context, r io.Reader, store *bundle.Store) (archiveFiles, error) {
	files := archiveFiles{store: store, byPath: map[string]v1.Descriptor{}, links: map[string]string{},
		sizes: map[v1.Hash]int64{}}
	plain, err := decompress(bufio.NewReaderSize(r, 1<<20))
	if err != nil {
		return files, errDamagedArchive
	}
	defer func() { _ = plain.Close() }()

	source := archiveSource{ctx: ctx, from: io.LimitReader(plain, maxArchiveSize)}
	entries := tar.NewReader(source)
	for n := range maxArchiveEntries {
		header, err := entries.Next()
		switch {
		case errors.Is(err, io.EOF):
			_, err := io.Copy(io.Discard, source) // the checksum of the compression comes last
			return files, err
		case ctx.Err() != nil, errors.Is(err, errDamagedArchive):
			return files, err
		case err != nil && n == 0:
			return files, errNotAnArchive
		case err != nil:
			return files, errDamagedArchive
		}
		if err := files.add(header, archiveSource{ctx: ctx, from: entries}); err != nil {
			return files, err
		}
	}
	return files, fmt.Errorf("it has more than %d files: %w", maxArchiveEntries, errNotAnArchive)
}

// add stores one entry of the archive.
func (f archiveFiles) add(header *tar.Header, content io.Reader) error {
	name := path.Clean(header.Name)
	switch {
	case !archiveMember.MatchString(name):
	case header.Typeflag == tar.TypeSymlink:
		f.links[name] = path.Join(path.Dir(name), header.Linkname)
	case header.Typeflag == tar.TypeLink:
		f.links[name] = path.Clean(header.Linkname)
	case header.Typeflag == tar.TypeReg:
		buffered := bufio.NewReader(content)
		mediaType := compressionOf(buffered)
		digest, size, err := f.store.Put(buffered)
		if errors.Is(err, errDamagedArchive) {
			return errDamagedArchive // the store is not at fault
		}
		if err != nil {
			return err
		}
		f.byPath[name] = v1.Descriptor{MediaType: mediaType, Digest: digest, Size: size}
		f.sizes[digest] = size
	}
	return nil
}

// find returns the file at a path. It follows one link.
func (f archiveFiles) find(name string) (v1.Descriptor, bool) {
	name = path.Clean(name)
	if target, isLink := f.links[name]; isLink {
		name = target
	}
	d, found := f.byPath[name]
	return d, found
}

// has reports whether the archive has a blob with the right digest and size.
func (f archiveFiles) has(d v1.Descriptor) bool {
	size, found := f.sizes[d.Digest]
	return found && size == d.Size
}

// read returns a small blob.
func (f archiveFiles) read(d v1.Descriptor) ([]byte, error) {
	if !f.has(d) {
		return nil, fmt.Errorf("blob %s is missing: %w", d.Digest, errDamagedArchive)
	}
	return limited.ReadFile(f.store.BlobPath(d.Digest), maxManifest)
}

// decode parses a small blob as JSON.
func (f archiveFiles) decode(d v1.Descriptor, into any) error {
	content, err := f.read(d)
	if err != nil {
		return err
	}
	return json.Unmarshal(content, into)
}

// compressionOf returns the media type of a layer that starts with the next bytes of r.
func compressionOf(r *bufio.Reader) types.MediaType {
	switch start, _ := r.Peek(4); { // the next read repeats an error
	case bytes.HasPrefix(start, []byte{0x1f, 0x8b}):
		return types.OCILayer
	case bytes.Equal(start, []byte{0x28, 0xb5, 0x2f, 0xfd}),
		bytes.Equal(start, []byte{0x50, 0x2a, 0x4d, 0x18}): // pzstd starts with a skippable frame
		return types.OCILayerZStd
	}
	return types.OCIUncompressedLayer
}

// decompress returns the uncompressed content of r.
func decompress(r *bufio.Reader) (io.ReadCloser, error) {
	switch compressionOf(r) {
	case types.OCILayer:
		return gzip.NewReader(r)
	case types.OCILayerZStd:
		z, err := zstd.NewReader(r)
		if err != nil {
			return nil, err
		}
		return z.IOReadCloser(), nil
	default:
		return io.NopCloser(r), nil
	}
}

// archiveSource stops when its context is done, and tells damage to the archive from errors of the store.
type archiveSource struct {
	ctx  context.Context
	from io.Reader
}

func (s archiveSource) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := s.from.Read(p)
	_, isFileError := errors.AsType[*fs.PathError](err)
	if err != nil && !errors.Is(err, io.EOF) && !isFileError && s.ctx.Err() == nil {
		err = errDamagedArchive
	}
	return n, err
}
