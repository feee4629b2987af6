// Package limited reads input up to a size limit, so that a wrong or endless file is refused before it fills memory.
package limited

import (
	"fmt"
	"io"
	"io/fs"
	"os"
)

// Size is a number of bytes.
type Size int64

// Units of Size.
const (
	KiB Size = 1 << 10
	MiB Size = 1 << 20
	GiB Size = 1 << 30
)

func (s Size) String() string {
	for _, unit := range []struct {
		size Size
		name string
	}{{GiB, "GiB"}, {MiB, "MiB"}, {KiB, "KiB"}} {
		if s >= unit.size && s%unit.size == 0 {
			return fmt.Sprintf("%d %s", s/unit.size, unit.name)
		}
	}
	return fmt.Sprintf("%d bytes", int64(s))
}

// TooLargeError reports input that exceeds its limit.
type TooLargeError struct{ Limit Size }

func (e TooLargeError) Error() string { return "larger than the limit of " + e.Limit.String() }

// ReadAll reads r to its end. It returns a TooLargeError as soon as it has read more than limit.
func ReadAll(r io.Reader, limit Size) ([]byte, error) {
	content, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	switch {
	case err != nil:
		return nil, err
	case Size(len(content)) > limit:
		return nil, TooLargeError{limit}
	}
	return content, nil
}

// ReadFile is os.ReadFile with a limit. It refuses a regular file by its size, without reading it. As with os.ReadFile,
// every error is a *fs.PathError.
func ReadFile(path string, limit Size) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // the file was only read

	tooLarge := &fs.PathError{Op: "read", Path: path, Err: TooLargeError{limit}}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && Size(info.Size()) > limit {
		return nil, tooLarge
	}
	content, err := ReadAll(f, limit)
	if err == tooLarge.Err { // ReadAll's TooLargeError lacks the path
		return nil, tooLarge
	}
	return content, err
}

// Buffer collects the output of a program. It discards the writes that exceed its limit, and then sets Full.
type Buffer struct {
	Content []byte
	Limit   Size
	Full    bool
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.Full = b.Full || Size(len(b.Content)+len(p)) > b.Limit
	if !b.Full {
		b.Content = append(b.Content, p...)
	}
	return len(p), nil
}
