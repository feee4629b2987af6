package keyrotation

import (
	"encoding/pem"
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// pemBlocks returns the certificates in a CA bundle.
func pemBlocks(bundle string) []*pem.Block {
	var blocks []*pem.Block
	for b, rest := pem.Decode([]byte(bundle)); b != nil; b, rest = pem.Decode(rest) {
		blocks = append(blocks, b)
	}
	return blocks
}

// bundleHasAny reports whether a bundle contains a certificate with any of the digests.
func bundleHasAny(bundle string, digests ...string) bool {
	return slices.ContainsFunc(pemBlocks(bundle), func(b *pem.Block) bool {
		return slices.Contains(digests, resource.DigestOf(b.Bytes))
	})
}

// bundleHasAll reports whether a bundle contains all the given certificates.
func bundleHasAll(bundle, certificates string) bool {
	return !slices.ContainsFunc(pemBlocks(certificates), func(b *pem.Block) bool {
		return !bundleHasAny(bundle, resource.DigestOf(b.Bytes))
	})
}

// bundleWithout returns the bundle without the certificates that have the given digests.
func bundleWithout(bundle string, digests []string) string {
	var kept []byte
	for _, b := range pemBlocks(bundle) {
		if !slices.Contains(digests, resource.DigestOf(b.Bytes)) {
			kept = append(kept, pem.EncodeToMemory(b)...)
		}
	}
	return string(kept)
}
