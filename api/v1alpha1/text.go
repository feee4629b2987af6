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
	code := encoding.Nop
	switch {
	case bytes.HasPrefix(content, []byte("\xff\xfe")):
		code = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case bytes.HasPrefix(content, []byte("\xfe\xff")):
		code = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}

	text, _ = code.NewDecoder().String(string(content)) // replaces invalid input, which Parse rejects
	end := "\n"
	if !strings.Contains(text, "\n") && strings.Contains(text, "\r") {
		end = "\r"
	}
	return strings.ReplaceAll(text, end, "\n"), func(text string) []byte {
		// UTF-16 can encode any character
		saved, _ := code.NewEncoder().Bytes([]byte(strings.ReplaceAll(text, "\n", end)))
		return saved
	}
}
