package bundle

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/klauspost/compress/zstd"
)

// withBlob appends a blob to an exported file. Its header claims the given size, and the archive ends after it.
func withBlob(t *testing.T, file []byte, content string, size int64) io.Reader {
	t.Helper()
	z, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()

	plain, err := z.DecodeAll(file, nil)
	if err != nil {
		t.Fatal(err)
	}

	const trailer = 1024
	archive := bytes.NewBuffer(plain[:len(plain)-trailer])
	name := fmt.Sprintf("blobs/sha256/%x", sha256.Sum256([]byte(content)))
	if err := writeFile(tar.NewWriter(archive), name, strings.NewReader(content), size); err != nil {
		t.Fatal(err)
	}

	w, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.NewReader(w.EncodeAll(archive.Bytes(), nil))
}

func TestImportDropsUnreferencedBlobs(t *testing.T) {
	from := newStore(t)
	to := newStore(t)
	addBundle(t, from, "v1.37.1", "linux/amd64")
	file := withBlob(t, export(t, from, "v1.37.1"), strings.Repeat("x", 512), 512)
	if _, err := to.Import(t.Context(), file, nil); err != nil {
		t.Fatal(err)
	}
	checkStore(t, to, "v1.37.1 for linux/amd64")
	if u, err := to.Unneeded(); err != nil || !u.Empty() {
		t.Errorf("the import left %+v, %v", u, err)
	}
}

func TestImportChecksFreeSpaceFirst(t *testing.T) {
	from := newStore(t)
	to := newStore(t)
	addBundle(t, from, "v1.37.1", "linux/amd64")
	_, err := to.Import(t.Context(), withBlob(t, export(t, from, "v1.37.1"), "x", 1<<60), nil)
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want ENOSPC", err)
	}
	checkStore(t, to)
}

func TestImportResumes(t *testing.T) {
	from := newStore(t)
	to := newStore(t)
	addBundle(t, from, "v1.37.1", "linux/amd64")
	file := export(t, from, "v1.37.1")
	if _, err := to.Import(t.Context(), withBlob(t, file, "truncated", 512), nil); err == nil {
		t.Fatal("a truncated file was imported")
	}

	blob, _ := put(t, from, "shared")
	// The open file keeps its inode from being reused.
	staged, err := os.Open(to.staging().BlobPath(blob))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = staged.Close() }()

	if _, err := to.Import(t.Context(), bytes.NewReader(file), nil); err != nil {
		t.Fatal(err)
	}
	before, beforeErr := staged.Stat()
	after, afterErr := os.Stat(to.BlobPath(blob))
	if err := errors.Join(beforeErr, afterErr); err != nil || !os.SameFile(before, after) {
		t.Errorf("the blob was written again (%v)", err)
	}
}

func TestHugeManifestIsNotRead(t *testing.T) {
	s := newStore(t)
	defer hold(t, s)()
	h, _ := put(t, s, "{}")
	err := s.readJSON(v1.Descriptor{Digest: h, Size: maxIndex + 1}, &v1.Manifest{})
	if err == nil || !strings.Contains(err.Error(), "too large") {
		t.Errorf("readJSON() of %d bytes = %v; want an error with %q", maxIndex+1, err, "too large")
	}
}
