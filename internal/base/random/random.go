// Package random generates identifiers and key material with crypto/rand. It imports only the standard library.
package random

import (
	"crypto/rand"
	"encoding/hex"
)

// Bytes returns n random bytes.
func Bytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails
	return b
}

// Hex returns n random bytes as hexadecimal digits.
func Hex(n int) string { return hex.EncodeToString(Bytes(n)) }
