package resource

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
)

// Verified returns a reader that fails at EOF if the content does not match the digest ("sha256:…").
func Verified(r io.ReadCloser, digest string) io.ReadCloser {
	return &verified{r, sha256.New(), digest}
}

type verified struct {
	io.ReadCloser
	hash   hash.Hash
	digest string
}

func (v *verified) Read(p []byte) (int, error) {
	n, err := v.ReadCloser.Read(p)
	v.hash.Write(p[:n])
	if errors.Is(err, io.EOF) {
		if got := HashDigest(v.hash); got != v.digest {
			return n, fmt.Errorf("digest mismatch: expected %s, got %s", v.digest, got)
		}
	}
	return n, err
}
