// Package peer passes blobs between the agents of one run. An agent caches the blobs that it receives, serves them over
// TLS, and fetches them from other agents. The package does not decide which host fetches from which; the workstation
// does.
package peer

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// copyBuffer is the size of a read from or a write to a cached file, in bytes.
const copyBuffer = 128 << 10

// Cache holds verified blobs in files without names, so the kernel frees their space even if the agent is killed. It is
// safe for concurrent use.
type Cache struct {
	dir   string
	space func(dir string) (Space, error)

	mu      sync.Mutex
	entries map[string]*entry // by digest
	used    int64             // total size of the entries, in bytes
}

type entry struct {
	file     *os.File
	size     int64
	received atomic.Int64
	verified atomic.Bool
}

// NewCache returns an empty cache on the file system of dir, which the space function measures. The caller must close
// the cache.
func NewCache(dir string, space func(dir string) (Space, error)) *Cache {
	return &Cache{dir: dir, space: space, entries: map[string]*entry{}}
}

// storeError is a failure of the cache itself, as opposed to one of the content's source.
type storeError struct{ error }

// Add stores a blob. It reads at most one byte more than the blob's size, and keeps nothing unless the size and digest
// match. The reply is empty on success, and otherwise tells a local fault from a bad transfer.
func (c *Cache) Add(blob protocol.Blob, content io.Reader) protocol.CacheReply {
	e, err := c.reserve(blob)
	if err != nil {
		return protocol.CacheReply{Fault: protocol.NotStored, Message: err.Error()}
	}
	if err = e.fill(blob.Digest, content); err == nil {
		e.verified.Store(true)
		return protocol.CacheReply{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	c.remove(blob.Digest)
	if _, local := errors.AsType[storeError](err); local {
		return protocol.CacheReply{Fault: protocol.NotStored, Message: err.Error()}
	}
	return protocol.CacheReply{Fault: protocol.BadTransfer, Message: err.Error()}
}

// reserve creates the empty entry of a blob, if the disk has room for it.
func (c *Cache) reserve(blob protocol.Blob) (*entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[blob.Digest] != nil {
		return nil, fmt.Errorf("blob %s was already requested", blob.Digest)
	}

	space, err := c.space(c.dir)
	if err != nil {
		return nil, err
	}
	if !space.fits(blob.Size, c.used) {
		return nil, fmt.Errorf("only %s of %s are free in %s", units.BytesSize(float64(space.Free)),
			units.BytesSize(float64(space.Total)), c.dir)
	}

	f, err := os.CreateTemp(c.dir, ".blob")
	if err != nil {
		return nil, err
	}
	// Without a name, the file is freed even if the agent is killed.
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}

	e := &entry{file: f, size: blob.Size}
	c.entries[blob.Digest] = e
	c.used += blob.Size
	return e, nil
}

// fill writes the entry's file, and checks its size and digest.
func (e *entry) fill(digest string, content io.Reader) error {
	r := resource.Verified(io.NopCloser(io.LimitReader(content, e.size+1)), digest)
	n, err := io.CopyBuffer(e, r, make([]byte, copyBuffer))
	if _, local := errors.AsType[storeError](err); !local && n > e.size {
		return fmt.Errorf("received more than %d bytes", e.size)
	}
	if err != nil && n < e.size {
		return fmt.Errorf("after %d of %d bytes: %w", n, e.size, err)
	}
	return err
}

// Write appends to the entry's file.
func (e *entry) Write(b []byte) (int, error) {
	n, err := e.file.Write(b)
	e.received.Add(int64(n))
	if err != nil {
		return n, storeError{err}
	}
	return n, nil
}

// remove deletes an entry, if it exists. The caller must hold c.mu.
func (c *Cache) remove(digest string) {
	if e := c.entries[digest]; e != nil {
		_ = e.file.Close() // the content is discarded
		c.used -= e.size
		delete(c.entries, digest)
	}
}

func (c *Cache) entry(digest string) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries[digest]
}

// Open returns the content of a verified blob.
func (c *Cache) Open(digest string) (io.Reader, error) {
	e := c.entry(digest)
	if e == nil || !e.verified.Load() {
		return nil, fmt.Errorf("blob %s is not cached", digest)
	}
	return io.NewSectionReader(e.file, 0, e.size), nil
}

// Progress returns how many bytes of a blob have arrived, and its size. Both are 0 before its transfer starts.
func (c *Cache) Progress(digest string) (received, size int64) {
	if e := c.entry(digest); e != nil {
		return e.received.Load(), e.size
	}
	return 0, 0
}

// Close deletes all blobs.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for digest := range c.entries {
		c.remove(digest)
	}
}
