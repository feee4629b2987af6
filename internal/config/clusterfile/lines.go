package clusterfile

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// editable returns the text of a file. It rejects the line breaks that only YAML knows, because its positions would
// then not match the lines.
func editable(file string, content []byte) (string, error) {
	text := v1alpha1.Text(content)
	for i, line := range strings.Split(text, "\n") {
		for _, r := range line {
			if strings.ContainsRune("\u0085\u2028\u2029", r) {
				return "", fmt.Errorf("%s was not changed: line %d contains an unusual line break character (%U); "+
					"remove it", file, i+1, r)
			}
		}
	}
	return text, nil
}

// encodeLike returns text with the encoding and the byte order mark of original.
func encodeLike(original []byte, text string) []byte {
	for mark, e := range map[string]encoding.Encoding{
		"\xef\xbb\xbf": unicode.UTF8BOM,
		"\xff\xfe":     unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"\xfe\xff":     unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		if strings.HasPrefix(string(original), mark) {
			text, _ = e.NewEncoder().String(text) // these encodings have every character
		}
	}
	return []byte(text)
}

// lineEnd returns the line ending of line, for use in new lines.
func lineEnd(line string) string {
	if strings.HasSuffix(line, "\r\n") {
		return "\r\n"
	}
	return "\n"
}
