package clusterfile

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// editable decodes a file and returns its text and a function that encodes text in the same way. It rejects line breaks
// that YAML recognizes but editors do not, because YAML positions would then not match the lines.
func editable(file string, content []byte) (text string, save func(string) []byte, err error) {
	text, save = v1alpha1.Text(content)
	for i, line := range strings.Split(text, "\n") {
		for _, r := range strings.TrimSuffix(line, "\r") {
			if strings.ContainsRune("\r\u0085\u2028\u2029", r) {
				return "", nil, fmt.Errorf("%s was not changed: line %d contains an unusual line break character (%U); remove it",
					file, i+1, r)
			}
		}
	}
	return text, save, nil
}

// lineEnd returns the line ending of line, for use in new lines.
func lineEnd(line string) string {
	if strings.HasSuffix(line, "\r\n") {
		return "\r\n"
	}
	return "\n"
}
