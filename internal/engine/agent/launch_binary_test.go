package agent

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestBinary(t *testing.T) {
	b, err := OpenBinary("")
	if err != nil {
		t.Fatal(err)
	}
	checkBinary(t, b)
	script := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(script, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}

	for _, path := range []string{script, script + ".none"} {
		if _, err := OpenBinary(path); err == nil {
			t.Errorf("OpenBinary(%s) succeeded, want an error", path)
		}
	}
}

// checkBinary checks that the uploads of b match its size and digest, and closes it.
func checkBinary(t *testing.T, b *Binary) {
	t.Helper()
	defer func() { _ = b.Close() }()
	if b.Platform != "linux/"+runtime.GOARCH {
		t.Errorf("Platform = %s", b.Platform)
	}

	for _, compressed := range []bool{false, true, true} {
		r, size, err := b.content(compressed)
		if err != nil {
			t.Fatal(err)
		}
		counted := &counter{r: r}
		r = counted
		if compressed {
			if r, err = gzip.NewReader(counted); err != nil {
				t.Fatal(err)
			}
		}

		hash := sha256.New()
		n, err := io.Copy(hash, r)
		if err != nil || n != b.Size || hex.EncodeToString(hash.Sum(nil)) != b.Digest || counted.n != size {
			t.Errorf("compressed %t: %d bytes of %d (%d of %d sent), %v", compressed, n, b.Size, counted.n, size, err)
		}
	}
}

type counter struct {
	r io.Reader
	n int64
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	c.n += int64(n)
	return n, err
}
