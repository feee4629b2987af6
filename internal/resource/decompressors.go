package resource

import (
	"io"
	"io/fs"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// Decompressors are kept for what is decompressed next: each has 16 MB of memory, and to get these from the kernel
// again takes a sixth of the time of decompressing. Nil keeps none. They may be used by several goroutines.
type Decompressors struct{ idle sync.Pool }

// decompressor reads what was compressed by zstd.
type decompressor struct {
	zstd *zstd.Decoder // nil when it was given back
	of   *Decompressors
}

// Open begins to decompress. By several goroutines it would cost more than it gains: the host has others to load, and
// to run. To save 8 MB of memory would take half as long again. What is read is compared with its digest, so it needs
// no checksum besides.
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

// Close gives the memory back.
func (d *decompressor) Close() error {
	z := d.zstd
	d.zstd = nil
	switch {
	case z == nil:
	case d.of == nil || z.Reset(nil) != nil:
		z.Close()
	default:
		d.of.idle.Put(z)
	}
	return nil
}
