package v1alpha1

import (
	"bytes"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// Text converts a cluster file to UTF-8 lines, and returns a function that converts text back to the file's original
// format. YAML allows UTF-16, which Windows PowerShell writes, and lines that end with only a carriage return. A byte
// order mark is preserved.
func Text(content []byte) (text string, save func(string) []byte) {
	fileEncoding := encoding.Nop
	switch {
	case bytes.HasPrefix(content, []byte("\xff\xfe")):
		fileEncoding = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case bytes.HasPrefix(content, []byte("\xfe\xff")):
		fileEncoding = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}

	text, _ = fileEncoding.NewDecoder().String(string(content)) // replaces invalid input, which Parse rejects
	lineEnding := "\n"
	if !strings.Contains(text, "\n") && strings.Contains(text, "\r") {
		lineEnding = "\r"
	}

	save = func(text string) []byte {
		// The encoder cannot fail, because UTF-16 can encode any character.
		saved, _ := fileEncoding.NewEncoder().Bytes([]byte(strings.ReplaceAll(text, "\n", lineEnding)))
		return saved
	}
	return strings.ReplaceAll(text, lineEnding, "\n"), save
}
