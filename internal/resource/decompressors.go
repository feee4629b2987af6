package resource

import (
	"io"
	"io/fs"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// Decompressors is a pool of zstd decoders. Each decoder uses 16 MB of memory, and allocating that again from the
// kernel takes a sixth of the decompression time. A nil pool creates a decoder for each use. It is safe for concurrent
// use.
type Decompressors struct{ idle sync.Pool }

// decompressor reads a zstd stream.
type decompressor struct {
	zstd *zstd.Decoder // nil after Close
	pool *Decompressors
}

// Open returns a reader that decompresses r. It uses one goroutine, because the host has other blobs to load and
// workloads to run. Low-memory mode is off: it would save 8 MB but take 50% longer. The zstd checksum is skipped
// because the content is verified against its digest.
func (d *Decompressors) Open(r io.Reader) (io.ReadCloser, error) {
	if d != nil {
		if z, ok := d.idle.Get().(*zstd.Decoder); ok {
			return &decompressor{z, d}, z.Reset(r)
		}
	}
	z, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false),
		zstd.IgnoreChecksum(true))
	return &decompressor{z, d}, err
}

func (d *decompressor) Read(b []byte) (int, error) {
	if d.zstd == nil {
		return 0, fs.ErrClosed
	}
	return d.zstd.Read(b)
}

// Close returns the decoder to the pool, or frees it.
func (d *decompressor) Close() error {
	z := d.zstd
	d.zstd = nil
	switch {
	case z == nil:
	case d.pool == nil || z.Reset(nil) != nil:
		z.Close()
	default:
		d.pool.idle.Put(z)
	}
	return nil
}
