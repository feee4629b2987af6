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
	"github.com/kubewright/kubewright/internal/resource/host/files"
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

	mu      sync.RWMutex
	private map[string]*privateBlob // by digest
}

// privateBlob is a file that may be secret, so only the hosts that receive it may request it.
type privateBlob struct {
	content []byte
	path    string // on the workstation; if set, it replaces content
	hosts   map[string]bool
}

// NewBlobs returns a Blobs with the given fallback source. The note function receives notices for the user.
func NewBlobs(others agent.Blobs, note func(string)) *Blobs {
	b := &Blobs{fallback: others, private: map[string]*privateBlob{}}
	openShared := func(digest string) (io.ReadCloser, error) { return others.Open(digest) }
	b.shared = share.New(share.Options{Open: openShared, Note: note})
	return b
}

// Share sets the hosts that pass blobs to each other, and the address on which each listens.
func (b *Blobs) Share(addresses map[string]netip.AddrPort) { b.shared.SetAddresses(addresses) }

// shareable returns the size of a blob that hosts may pass to each other. That excludes the files in steps and the
// registered files, which can be secret, even if the store has the same content.
func (b *Blobs) shareable(digest string) (size int64, ok bool) {
	b.mu.RLock()
	isPrivate := b.private[digest] != nil
	b.mu.RUnlock()
	store, isStore := b.fallback.(Store)
	if isPrivate || !isStore {
		return 0, false
	}
	size, err := store.Size(digest)
	return size, err == nil
}

// AddSteps stores the content of the files in steps, so that the agent of each step's host can request it by digest. It
// modifies the steps so that files with the same digest share one copy in memory.
func (b *Blobs) AddSteps(steps []plan.Step) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range steps {
		for i, r := range s.Resources {
			file, ok := r.(files.File)
			if !ok || file.Content == nil {
				continue
			}

			blob := b.offer(file.Digest, s.Host)
			if blob.content == nil {
				blob.content = file.Content
				continue
			}
			file.Content = blob.content // share one copy among all hosts
			s.Resources[i] = file
		}
	}
}

// AddFile makes a file on the workstation available to the agents of the given hosts.
func (b *Blobs) AddFile(digest, path string, hosts []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.offer(digest, hosts...).path = path
}

// offer lets hosts request a private blob, which it creates if necessary. The caller must hold b.mu.
func (b *Blobs) offer(digest string, hosts ...string) *privateBlob {
	if b.private[digest] == nil {
		b.private[digest] = &privateBlob{hosts: map[string]bool{}}
	}
	for _, host := range hosts {
		b.private[digest].hosts[host] = true
	}
	return b.private[digest]
}

// For returns the content that one host may request.
func (b *Blobs) For(host string) agent.SharedBlobs { return hostBlobs{all: b, host: host} }

type hostBlobs struct {
	all  *Blobs
	host string
}

// Open returns the content with a digest. Another host's file is treated like an unknown digest, so that a host cannot
// confirm a guess of its content.
func (h hostBlobs) Open(digest string) (io.ReadCloser, error) {
	blob, offered := h.private(digest)
	switch {
	case !offered:
		return h.all.fallback.Open(digest)
	case blob.path != "":
		return os.Open(blob.path)
	}
	return io.NopCloser(bytes.NewReader(blob.content)), nil
}

func (h hostBlobs) private(digest string) (blob privateBlob, offered bool) {
	h.all.mu.RLock()
	defer h.all.mu.RUnlock()
	stored := h.all.private[digest]
	if stored == nil || !stored.hosts[h.host] {
		return privateBlob{}, false
	}
	return *stored, true
}

func (h hostBlobs) Deliver(ctx context.Context, to *agent.Client, digest string) bool {
	size, ok := h.all.shareable(digest)
	return ok && h.all.shared.Deliver(ctx, to, protocol.Blob{Digest: digest, Size: size})
}
