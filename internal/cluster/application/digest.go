package application

import (
	"crypto/sha256"
	"fmt"
)

// Digest returns a digest of the contents that Load has read, or "" if the set is empty. It does not change when
// objects move between files or lines, or when a remote chart is fetched.
func (s Set) Digest() string {
	if len(s.Manifests)+len(s.Charts) == 0 {
		return ""
	}

	h := sha256.New()
	add := func(kind string, content []byte) {
		_, _ = fmt.Fprintf(h, "%s %d %s", kind, len(content), content) // a hash accepts every write
	}
	for _, m := range s.Manifests {
		add("manifest", []byte(m.Name))
		for _, o := range m.Objects {
			if o.EncryptedSum != nil { // a digest of decrypted content would let a reader verify guesses of a secret
				add("encrypted", o.EncryptedSum)
			} else {
				add("object", o.JSON)
			}
		}
	}

	for _, c := range s.Charts {
		add("chart", []byte(c.Name))
		add("values", c.ValuesForDigest())
		if !c.IsRemote() {
			add("archive", c.Archive)
		}
	}
	return fmt.Sprintf("sha256:%x", h.Sum(nil))
}

// ValuesForDigest returns bytes that change with the chart's values. They contain nothing that was decrypted, because a
// digest in a saved plan or a bundle would let a reader verify guesses of a password.
func (c Chart) ValuesForDigest() []byte {
	if c.encryptedSources != nil {
		return c.encryptedSources
	}
	return c.MergedValues
}
