package v1alpha1

import (
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text returns the content of a user's file as UTF-8 without a byte order mark. It converts UTF-16 that has such a
// mark, which Windows PowerShell writes. Invalid UTF-8 is preserved, so that the caller can report its line. A
// carriage return without a line feed becomes one: YAML ends a line there, but Kustomize and line-based code do not.
func Text(content []byte) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), content) // these decoders never fail
	return strings.NewReplacer("\r\n", "\r\n", "\r", "\n").Replace(string(text))
}
