package peer

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

const content = "the content of a blob"

var blob = protocol.Blob{Digest: resource.DigestOf([]byte(content)), Size: int64(len(content))}

// newCache returns a cache on a disk with the given space.
func newCache(t *testing.T, free, total int64) *Cache {
	t.Helper()
	c := NewCache(t.TempDir(), func(string) (Space, error) { return Space{free, total}, nil })
	t.Cleanup(c.Close)
	return c
}

// endless is a reader that never ends.
type endless struct{}

func (endless) Read(b []byte) (int, error) { return len(b), nil }

func TestCacheKeepsOnlyTheRightContent(t *testing.T) {
	for name, c := range map[string]struct {
		from io.Reader
		want string
	}{
		"altered":   {strings.NewReader(strings.ToUpper(content)), "digest mismatch"},
		"truncated": {strings.NewReader(content[:3]), "after 3 of 21 bytes"},
		"endless":   {io.MultiReader(strings.NewReader(content), endless{}), "more than 21 bytes"},
		"broken":    {iotest.ErrReader(io.ErrClosedPipe), "closed pipe"},
	} {
		t.Run(name, func(t *testing.T) {
			cache := newCache(t, 4*blob.Size, 0) // room for one copy
			if r := cache.Add(blob, c.from); r.Fault != protocol.BadTransfer || !strings.Contains(r.Message, c.want) {
				t.Errorf("Add = %+v, want %q", r, c.want)
			}
			if _, err := cache.Open(blob.Digest); err == nil {
				t.Error("the cache offers the rejected blob")
			}
			if r := cache.Add(blob, strings.NewReader(content)); r.Fault != "" {
				t.Fatalf("the second attempt fails: %+v", r)
			}

			r, err := cache.Open(blob.Digest)
			if err != nil {
				t.Fatal(err)
			}
			if err := iotest.TestReader(r, []byte(content)); err != nil {
				t.Error(err)
			}
			if names, err := os.ReadDir(cache.dir); err != nil || len(names) > 0 {
				t.Errorf("the directory contains %v, %v", names, err)
			}
		})
	}
}

func TestCacheHidesABlobUntilItIsVerified(t *testing.T) {
	cache := newCache(t, 1<<30, 1<<30)
	r, w := io.Pipe()
	added := make(chan protocol.CacheReply)
	go func() { added <- cache.Add(blob, r) }()
	for _, part := range []string{content, ""} { // the second write returns after the first is stored
		if _, err := io.WriteString(w, part); err != nil {
			t.Fatal(err)
		}
	}

	if received, size := cache.Progress(blob.Digest); received != blob.Size || size != blob.Size {
		t.Errorf("Progress = %d, %d", received, size)
	}
	if _, err := cache.Open(blob.Digest); err == nil {
		t.Error("the cache offers a blob whose transfer has not ended")
	}
	_ = w.Close()
	if r := <-added; r.Fault != "" {
		t.Errorf("Add = %+v", r)
	}
}

func TestCacheLeavesDiskSpace(t *testing.T) {
	for _, c := range []struct {
		size, used, free int64
		want             bool
	}{
		{size: 20, free: 100, want: true},
		{size: 21, free: 100},
		{size: 10, used: 10, free: 90, want: true},
		{size: 11, used: 10, free: 90},
		{size: 1, free: 20},
		{size: 1, free: 5},
	} {
		if got := (Space{Free: c.free, Total: 100}).fits(c.size, c.used); got != c.want {
			t.Errorf("fits(%v, %v) with %v of 100 free = %t; want %t", c.size, c.used, c.free, got, c.want)
		}
	}
}

func TestDiskSpace(t *testing.T) {
	if s, err := DiskSpace(t.TempDir()); err != nil || s.Free <= 0 || s.Free > s.Total {
		t.Errorf("DiskSpace = %+v, %v", s, err)
	}
}
