package resource

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func TestDecompressors(t *testing.T) {
	e, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}

	text := bytes.Repeat([]byte("some text, "), 100_000)
	packed := e.EncodeAll(text, nil)
	for name, d := range map[string]*Decompressors{"kept": {}, "without a pool": nil} {
		t.Run(name, func(t *testing.T) {
			for _, content := range [][]byte{packed, packed[:len(packed)/2], []byte("nothing of zstd's"), packed} {
				r, err := d.Open(bytes.NewReader(content))
				if err != nil {
					t.Fatal(err)
				}
				other, err := d.Open(bytes.NewReader(packed)) // a second reader in use at the same time
				if err != nil {
					t.Fatal(err)
				}

				got, err := io.ReadAll(r)
				if whole := len(content) == len(packed); whole != (err == nil) || (whole && !bytes.Equal(got, text)) {
					t.Errorf("%d bytes decompressed to %d: %v", len(content), len(got), err)
				}
				if got, err := io.ReadAll(other); err != nil || !bytes.Equal(got, text) {
					t.Errorf("the second reader returned %d bytes: %v", len(got), err)
				}

				for range 2 {
					if err := errors.Join(r.Close(), other.Close()); err != nil {
						t.Error(err)
					}
				}

				if _, err := r.Read(make([]byte, 1)); !errors.Is(err, fs.ErrClosed) {
					t.Errorf("Read after Close: %v", err)
				}
			}
		})
	}
}
