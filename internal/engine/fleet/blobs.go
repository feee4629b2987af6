package fleet

import (
	"bytes"
	"io"
	"os"
	"sync"

	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Blobs serves the content that host agents request by digest: files embedded in plan steps, registered workstation
// files, and content from a fallback source.
type Blobs struct {
	fallback agent.Blobs

	mu       sync.RWMutex
	contents map[string][]byte
	files    map[string]string // paths on the workstation, by digest
}

func NewBlobs(others agent.Blobs) *Blobs {
	return &Blobs{fallback: others, contents: map[string][]byte{}, files: map[string]string{}}
}

// AddSteps stores the content of the files in steps, keeping one copy per digest.
func (b *Blobs) AddSteps(steps []plan.Step) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range steps {
		for i, r := range s.Resources {
			f, ok := r.(files.File)
			if !ok || f.Content == nil {
				continue
			}
			if content, there := b.contents[f.Digest]; there {
				f.Content = content // share one copy among all hosts
				s.Resources[i] = f
				continue
			}
			b.contents[f.Digest] = f.Content
		}
	}
}

// AddFile makes a file on the workstation available to agents.
func (b *Blobs) AddFile(digest, path string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.files[digest] = path
}

func (b *Blobs) Open(digest string) (io.ReadCloser, error) {
	b.mu.RLock()
	content, ok := b.contents[digest]
	path, isFile := b.files[digest]
	b.mu.RUnlock()
	if isFile {
		return os.Open(path)
	}
	if ok {
		return io.NopCloser(bytes.NewReader(content)), nil
	}
	return b.fallback.Open(digest)
}
