package debian

import (
	"fmt"
	"io"
	"path"
	"slices"

	"pault.ag/go/debian/deb"
)

// decompress returns the content of r, decompressed according to the extension of name. Reading more than limit bytes
// fails. The xz decoder also limits its dictionary, to 64 MiB.
func decompress(r io.Reader, name string, limit int64) (io.Reader, error) {
	extension := path.Ext(name)
	if !slices.Contains([]string{".tar", ".gz", ".xz", ".zst"}, extension) {
		return nil, fmt.Errorf("%s has an unsupported compression", name)
	}
	content, err := deb.DecompressorFor(extension)(r) // closing these readers releases nothing
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &limitedReader{from: content, limit: limit}, nil
}

// limitedReader returns an error at its limit, where an io.LimitedReader would report a regular end of file.
type limitedReader struct {
	from        io.Reader
	limit, read int64 // bytes
}

func (l *limitedReader) Read(b []byte) (int, error) {
	n, err := l.from.Read(b)
	l.read += int64(n)
	if l.read > l.limit {
		return 0, fmt.Errorf("it is larger than %d bytes when decompressed", l.limit)
	}
	return n, err
}
