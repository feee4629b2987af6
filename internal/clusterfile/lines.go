package clusterfile

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// editable is the text of a file, and what saves a text as that was saved. It refuses one whose lines are others to
// YAML than to editors: places in it would not be found.
func editable(file string, content []byte) (text string, save func(string) []byte, err error) {
	text, save = v1alpha1.Text(content)
	for i, line := range strings.Split(text, "\n") {
		for _, r := range strings.TrimSuffix(line, "\r") {
			if strings.ContainsRune("\r\u0085\u2028\u2029", r) {
				return "", nil, fmt.Errorf("%s is left as it is: line %d has a line break (%U) within it; remove that",
					file, i+1, r)
			}
		}
	}
	return text, save, nil
}

// lineEnd is how a line ends, and so how new ones shall.
func lineEnd(line string) string {
	if strings.HasSuffix(line, "\r\n") {
		return "\r\n"
	}
	return "\n"
}
