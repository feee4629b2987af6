package v1alpha1

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text returns the content of a user's file as UTF-8 without a byte order mark. It converts UTF-16 that has such a
// mark, which Windows PowerShell writes. Invalid UTF-8 is preserved, so that the caller can report its line.
func Text(content []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // these decoders never fail
	return string(text)
}
