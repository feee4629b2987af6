package fleet

import (
	"bytes"
	"context"
	"io"
	"net/netip"
	"os"
	"sync"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/share"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Store provides the content of bundles and collections, which hosts may pass to each other.
type Store interface {
	agent.Blobs
	// Size returns the size of a blob in bytes.
	Size(digest string) (int64, error)
}

// Blobs serves the content that host agents request by digest: files embedded in plan steps, registered workstation
// files, and content from a fallback source. If that source is a Store, hosts share its blobs.
type Blobs struct {
	fallback agent.Blobs
	shared   *share.Distributor

	mu       sync.RWMutex
	contents map[string][]byte
	files    map[string]string // paths on the workstation, by digest
}

// NewBlobs returns a Blobs with the given fallback source. The note function receives notices for the user.
func NewBlobs(others agent.Blobs, note func(string)) *Blobs {
	b := &Blobs{fallback: others, contents: map[string][]byte{}, files: map[string]string{}}
	b.shared = share.New(share.Options{Open: b.Open, Note: note})
	return b
}

// Share sets the hosts that pass blobs to each other, and the address on which each listens.
func (b *Blobs) Share(addresses map[string]netip.AddrPort) { b.shared.SetAddresses(addresses) }

// Deliver implements agent.SharedBlobs.
func (b *Blobs) Deliver(ctx context.Context, to *agent.Client, digest string) bool {
	size, ok := b.shareable(digest)
	return ok && b.shared.Deliver(ctx, to, protocol.Blob{Digest: digest, Size: size})
}

var _ agent.SharedBlobs = (*Blobs)(nil)

// shareable returns the size of a blob that hosts may pass to each other. That excludes the files in steps and the
// registered files, which can be secret, even if the store has the same content.
func (b *Blobs) shareable(digest string) (size int64, ok bool) {
	b.mu.RLock()
	_, inStep := b.contents[digest]
	_, isFile := b.files[digest]
	b.mu.RUnlock()
	store, isStore := b.fallback.(Store)
	if inStep || isFile || !isStore {
		return 0, false
	}
	size, err := store.Size(digest)
	return size, err == nil
}

// AddSteps stores the content of the files in steps, so that agents can request it by digest. It modifies the steps so
// that files with the same digest share one copy in memory.
func (b *Blobs) AddSteps(steps []plan.Step) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range steps {
		for i, r := range s.Resources {
			file, ok := r.(files.File)
			if !ok || file.Content == nil {
				continue
			}
			if content, stored := b.contents[file.Digest]; stored {
				file.Content = content // share one copy among all hosts
				s.Resources[i] = file
				continue
			}
			b.contents[file.Digest] = file.Content
		}
	}
}

// AddFile makes a file on the workstation available to agents.
func (b *Blobs) AddFile(digest, path string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.files[digest] = path
}

// Open returns the content with a digest, from a registered file, a step or the fallback source, in that order.
func (b *Blobs) Open(digest string) (io.ReadCloser, error) {
	b.mu.RLock()
	content, inStep := b.contents[digest]
	path, isFile := b.files[digest]
	b.mu.RUnlock()
	if isFile {
		return os.Open(path)
	}
	if inStep {
		return io.NopCloser(bytes.NewReader(content)), nil
	}
	return b.fallback.Open(digest)
}
