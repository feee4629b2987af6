package build

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/bundle"
)

// entry is a file, symlink or directory in a layer.
type entry struct {
	mode       int64  // permissions
	file       string // local file to read the content from
	content    []byte // content, if file is empty
	link       string // target, for a symlink
	dir        bool   // true for a directory
	owner      int    // user ID
	capability string
	from       string // package that provides the file
}

// capabilities maps the supported file capabilities to their numbers in linux/capability.h.
var capabilities = map[string]uint{"net_bind_service": 10}

// Layer identifies a stored layer by its compressed and uncompressed digests.
type Layer struct {
	Digest v1.Hash `json:"digest"`
	Size   int64   `json:"size"`   // bytes, compressed
	DiffID v1.Hash `json:"diffID"` // digest of the uncompressed tar archive
}

// putLayer stores entries, keyed by path, as a zstd-compressed tar archive. The result is reproducible: entries are
// sorted by name and have no timestamps or user names.
func putLayer(store *bundle.Store, entries map[string]entry) (Layer, error) {
	// The best compression level saves about 10% of the transfer to each host and decompresses just as fast.
	// Compressing Kubernetes takes 8 s.
	return putLayerAt(store, entries, zstd.SpeedBestCompression)
}

// putLayerAt streams entries, keyed by path, into the store as a reproducible tar archive, compressed with zstd at the
// given level. It adds missing parent directories.
func putLayerAt(store *bundle.Store, entries map[string]entry, level zstd.EncoderLevel) (Layer, error) {
	entries = withParents(entries)
	r, w := io.Pipe()
	uncompressedSum := sha256.New()
	writeArchive := func() error {
		// Use one goroutine so that block boundaries are the same on every machine.
		compressor, err := zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(level))
		if err != nil {
			return err
		}
		archive := tar.NewWriter(io.MultiWriter(compressor, uncompressedSum))
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			if err := writeEntry(archive, name, entries[name]); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		return errors.Join(archive.Close(), compressor.Close())
	}
	go func() { w.CloseWithError(writeArchive()) }()

	digest, size, err := store.Put(r)
	// Unblock the writer if Put failed. After a successful Put, the writer has already finished.
	_ = r.CloseWithError(err)
	if err != nil {
		return Layer{}, err
	}
	return Layer{Digest: digest, Size: size, DiffID: v1.Hash{Algorithm: "sha256",
		Hex: hex.EncodeToString(uncompressedSum.Sum(nil))}}, nil
}

// withParents returns a copy of entries that includes all missing parent directories.
func withParents(entries map[string]entry) map[string]entry {
	all := maps.Clone(entries)
	for name := range entries {
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if _, ok := all[dir]; !ok {
				all[dir] = entry{dir: true, mode: 0o755}
			}
		}
	}
	return all
}

// writeEntry writes a directory, symlink or file to a tar archive, with a fixed timestamp so that the archive is
// reproducible.
func writeEntry(t *tar.Writer, name string, e entry) error {
	h := &tar.Header{Name: name, Mode: e.mode, Uid: e.owner, ModTime: time.Unix(0, 0), Format: tar.FormatPAX}
	var content io.Reader = strings.NewReader("")
	switch {
	case e.dir:
		h.Typeflag = tar.TypeDir
		h.Name = name + "/"
	case e.link != "":
		h.Typeflag = tar.TypeSymlink
		h.Linkname = e.link
		h.Mode = 0o777
	case e.file != "":
		f, err := os.Open(e.file)
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := f.Stat()
		if err != nil {
			return err
		}
		h.Typeflag = tar.TypeReg
		h.Size = info.Size()
		content = f
	default:
		h.Typeflag = tar.TypeReg
		h.Size = int64(len(e.content))
		content = strings.NewReader(string(e.content))
	}

	if e.capability != "" {
		h.PAXRecords = map[string]string{"SCHILY.xattr.security.capability": fileCapability(capabilities[e.capability])}
	}
	if err := t.WriteHeader(h); err != nil {
		return err
	}
	_, err := io.Copy(t, content)
	return err
}

// fileCapability returns the extended attribute value that grants a capability to a binary, as written by "setcap
// cap_…=+ep" (struct vfs_cap_data, revision 2, in linux/capability.h).
func fileCapability(number uint) string {
	const revision2, effective = 0x02000000, 0x000001
	var b []byte
	// After the header come the permitted and inheritable sets for capabilities 0–31, then for 32–63.
	for _, word := range []uint32{revision2 | effective, 1 << number, 0, 0, 0} {
		b = binary.LittleEndian.AppendUint32(b, word)
	}
	return string(b)
}

// storedLayer adapts a stored Layer to the v1.Layer interface.
type storedLayer struct {
	Layer
	store *bundle.Store
}

func (l storedLayer) Digest() (v1.Hash, error)            { return l.Layer.Digest, nil }
func (l storedLayer) DiffID() (v1.Hash, error)            { return l.Layer.DiffID, nil }
func (l storedLayer) Size() (int64, error)                { return l.Layer.Size, nil }
func (l storedLayer) MediaType() (types.MediaType, error) { return types.OCILayerZStd, nil }
func (l storedLayer) Compressed() (io.ReadCloser, error)  { return l.store.Blob(l.Layer.Digest) }
func (l storedLayer) Uncompressed() (io.ReadCloser, error) {
	f, err := l.Compressed()
	if err != nil {
		return nil, err
	}
	z, err := zstd.NewReader(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return readCloser{z, func() error { z.Close(); return f.Close() }}, nil
}

type readCloser struct {
	io.Reader
	close func() error
}

func (r readCloser) Close() error { return r.close() }
