// Package decrypt decides which of the user's files are encrypted, and checks the result of decrypting them. It does no
// I/O, and its errors never quote a file's content.
package decrypt

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/kubeyaml"
)

// Decrypter opens the files that a cluster file names. The zero value refuses SOPS files.
type Decrypter struct {
	v1alpha1.Decryption
	// Run returns the output of the command for a file. If it is nil, no command may run, and encrypted files seem to
	// be empty.
	Run func(path string) ([]byte, error)
}

// Open returns the plain text of the file at path, which has the given content, and reports whether it is encrypted.
// A file counts as encrypted if its name ends with one of d.Suffixes or its content is in SOPS format, unless its name
// ends with one of d.Skip.
func (d Decrypter) Open(path string, content []byte) (plain []byte, encrypted bool, err error) {
	switch {
	case HasSuffix(path, d.Skip):
		return content, false, nil
	case !HasSuffix(path, d.Suffixes) && !IsSOPS(content):
		return content, false, nil
	case len(d.Command) == 0:
		return nil, true, errors.New(`the file is encrypted with SOPS; add "decryption: {command: [sops, -d]}" to ` +
			"the cluster file")
	case d.Run == nil: // the caller may not run commands, so the file is treated as empty
		return nil, true, nil
	}

	plain, err = d.Run(path)
	switch {
	case err != nil:
		return nil, true, fmt.Errorf("decryption.command failed: %w", err)
	case len(bytes.TrimSpace(plain)) == 0:
		return nil, true, errors.New("decryption.command printed nothing; it must print the plain text")
	case IsSOPS(plain):
		return nil, true, errors.New("the output of decryption.command is still encrypted with SOPS")
	}
	return plain, true, nil
}

// HasSuffix reports whether a path ends with one of the suffixes.
func HasSuffix(path string, suffixes []string) bool {
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(path, suffix) })
}

// sopsValue starts every value that SOPS encrypts, including the checksum that each of its files has.
const sopsValue = "ENC[AES256_GCM,data:"

// IsSOPS reports whether a file has values that SOPS encrypted, even if its metadata is cut off. A SOPS file inside a
// string, such as in a ConfigMap, does not count.
func IsSOPS(content []byte) bool {
	text := v1alpha1.Text(content)
	if !strings.Contains(text, sopsValue) {
		return false
	}
	documents, err := kubeyaml.Documents(text)
	return err != nil || slices.ContainsFunc(documents, func(n *yaml.Node) bool {
		return n.Kind != yaml.MappingNode || hasSOPSValue(n) // SOPS also writes the INI and dotenv formats
	})
}

func hasSOPSValue(n *yaml.Node) bool {
	return strings.HasPrefix(n.Value, sopsValue) || slices.ContainsFunc(n.Content, hasSOPSValue)
}
