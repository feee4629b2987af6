package fleet

import (
	"io"
	"io/fs"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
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
	b.AddFile("backup", "/backup")
	for digest, want := range map[string]bool{"layer": true, "backup": false, file.Digest: false, "unknown": false} {
		if size, got := b.shareable(digest); got != want || (got && size != 7) {
			t.Errorf("shareable(%s) = %d, %t; want %t", digest, size, got, want)
		}
	}
}
