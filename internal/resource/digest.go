package resource

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
)

// DigestOf returns the SHA-256 digest of content as "sha256:…".
func DigestOf(content []byte) string {
	sum := sha256.Sum256(content)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// HashDigest formats the sum of a SHA-256 hash as "sha256:…".
func HashDigest(h hash.Hash) string { return "sha256:" + hex.EncodeToString(h.Sum(nil)) }

// ShortDigest shortens a digest to 12 hex digits for display.
func ShortDigest(digest string) string {
	return digest[:min(len(digest), len("sha256:")+12)]
}
