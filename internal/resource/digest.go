package resource

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
)

// DigestOf is the digest of a content.
func DigestOf(content []byte) string {
	sum := sha256.Sum256(content)
	return "sha256:" + hex.EncodeToString(sum[:])
}

// HashDigest is the digest of what was hashed.
func HashDigest(h hash.Hash) string { return "sha256:" + hex.EncodeToString(h.Sum(nil)) }

// ShortDigest is enough of a digest for users.
func ShortDigest(digest string) string {
	return digest[:min(len(digest), len("sha256:")+12)]
}
