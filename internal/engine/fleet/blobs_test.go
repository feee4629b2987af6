package fleet

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// sizes is a store that knows only the sizes of its blobs.
type sizes map[string]int64

func (sizes) Open(string) (io.ReadCloser, error) { return nil, fs.ErrNotExist }

func (s sizes) Size(digest string) (int64, error) {
	if size, ok := s[digest]; ok {
		return size, nil
	}
	return 0, fs.ErrNotExist
}

func TestOnlyBlobsOfTheStoreAreShared(t *testing.T) {
	file := files.NewFile("/etc/secret", "secret")
	b := NewBlobs(sizes{"layer": 7, "backup": 7, file.Digest: 6}, nil)
	b.AddSteps([]plan.Step{{Resources: []resource.Resource{file}}})
	b.AddFile("backup", "/backup", []string{"cp1"})
	for digest, want := range map[string]bool{"layer": true, "backup": false, file.Digest: false, "unknown": false} {
		if size, got := b.shareable(digest); got != want || (got && size != 7) {
			t.Errorf("shareable(%s) = %d, %t; want %t", digest, size, got, want)
		}
	}
}

func TestHostGetsOnlyItsOwnFiles(t *testing.T) {
	file := files.NewFile("/etc/secret", "secret")
	backup := filepath.Join(t.TempDir(), "backup")
	if err := os.WriteFile(backup, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	b := NewBlobs(sizes{}, nil)
	b.AddFile("backup", backup, []string{"cp1", "cp2"})
	for _, host := range []string{"cp1", "cp2"} {
		b.AddSteps([]plan.Step{{StepID: plan.StepID{Host: host}, Resources: []resource.Resource{file}}})
	}

	for _, digest := range []string{file.Digest, "backup"} {
		if _, err := b.For("w1").Open(digest); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("w1 requests %s and gets the error %v; want that of an unknown digest", digest, err)
		}

		for _, host := range []string{"cp1", "cp2"} {
			r, err := b.For(host).Open(digest)
			if err != nil {
				t.Fatalf("%s requests %s: %v", host, digest, err)
			}
			content, err := io.ReadAll(r)
			if err := errors.Join(err, r.Close()); err != nil || string(content) != "secret" {
				t.Errorf("%s requests %s and gets %q, %v; want the content", host, digest, content, err)
			}
		}
	}
}
