package v1alpha1

import (
	"bytes"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// Text is a cluster file as lines of UTF-8, and a function that saves a text the way that file was saved. YAML allows
// UTF-16, which Windows PowerShell writes, and lines that end with a carriage return alone. A byte order mark stays.
func Text(content []byte) (text string, save func(string) []byte) {
	code := encoding.Nop
	switch {
	case bytes.HasPrefix(content, []byte("\xff\xfe")):
		code = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case bytes.HasPrefix(content, []byte("\xfe\xff")):
		code = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	text, _ = code.NewDecoder().String(string(content)) // it replaces what it cannot read, and Parse refuses that
	end := "\n"
	if !strings.Contains(text, "\n") && strings.Contains(text, "\r") {
		end = "\r"
	}
	return strings.ReplaceAll(text, end, "\n"), func(text string) []byte {
		saved, _ := code.NewEncoder().Bytes([]byte(strings.ReplaceAll(text, "\n", end))) // UTF-16 has all characters
		return saved
	}
}
