package cli

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/decrypt"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
)

// contentKind names a kind of file that may be replaced only by another of its kind.
type contentKind string

const (
	otherContent       contentKind = ""
	clusterFileContent contentKind = "a cluster file"
	keyContent         contentKind = "a private key"
	kubeconfigContent  contentKind = "a kubeconfig"
	encryptedContent   contentKind = "a backup or an encrypted key"
	sopsContent        contentKind = "encrypted with SOPS"
)

// checkOverwrite returns a usage error if writing content of the given kind to path would destroy a cluster file, a key
// or a backup. A file may be replaced by content of its own kind. checkOverwrite follows symlinks. Every command that
// can replace a file that the user names calls it before it does any work.
func checkOverwrite(path string, newKind contentKind) error {
	if path == "" || path == "-" {
		return nil
	}
	info, err := os.Stat(path)
	switch {
	case err == nil && info.IsDir():
		return cmdline.Usagef("cannot write %s: it is a directory; specify a file", path)
	case err != nil || !info.Mode().IsRegular():
		return nil // there is nothing to lose, and writing reports a bad path
	}

	firstBytes, err := readStart(path)
	if err != nil {
		return cmdline.Usagef("refusing to overwrite a file that cannot be checked: %w; choose another file", err)
	}
	if oldKind := classifyContent(firstBytes); oldKind != otherContent && oldKind != newKind {
		return cmdline.Usagef("refusing to overwrite %s, which is %s; choose another file to write to", path, oldKind)
	}
	return nil
}

func readStart(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, v1alpha1.MaxFileSize))
}

// classifyContent returns the kind of a file from its content, or otherContent if the file needs no protection. It uses
// patterns and does not validate, because a cluster file with a mistake is worth keeping too.
func classifyContent(content []byte) contentKind {
	text := v1alpha1.Text(content)
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(text) }
	// hasField matches "name: value" in YAML or JSON, with optional quotes. The value is a regular expression.
	// The name must start a line, or be in a {...} object that starts a line.
	hasField := func(name, value string) bool {
		return matches(`(?m)(^|^(--- )?\{(.*,)?)[ \t]*["']?` + name + `["']?\s*:\s*["']?` + value)
	}
	switch {
	case strings.HasPrefix(text, "age-encryption.org/"):
		return encryptedContent
	case strings.ContainsRune(text, 0): // a binary file, such as an archive, may contain any of the patterns below
		return otherContent
	case hasField("apiVersion", `kubewright\.dev/`), hasField("kind", `Cluster\b`):
		return clusterFileContent
	case matches(`(?m)^[ \t]*(-{4,5} ?BEGIN [A-Z0-9 ]*(PRIVATE KEY|AGE ENCRYPTED)|AGE-(SECRET-KEY|PLUGIN)-|PuTTY-User-)`):
		return keyContent
	case hasField("kind", `Config\b`):
		return kubeconfigContent
	case decrypt.IsSOPS(content):
		return sopsContent
	case clusterfile.IsFragment(text):
		return clusterFileContent
	}
	return otherContent
}

// rejectFormatAsFile makes a command refuse an output file that is named like a format, as in "kubeconfig -o json". In
// most commands, and in kubectl, -o selects a format.
func rejectFormatAsFile(c *cobra.Command) {
	out := c.Flag("out")
	if out == nil {
		return
	}

	addCheck(c, func() error {
		name := out.Value.String()
		if !isFormat(name) {
			return nil
		}
		remedy := "This command has only one format"
		if output := c.Flag("output"); output != nil {
			remedy = "Use --output for the " + output.Usage
		}
		return cmdline.Usagef("refusing to write a file named %q, which looks like a format. %s. If you mean that "+
			"file, write --out ./%[1]s", name, remedy)
	})
}

// isFormat reports whether a value of -o selects a format in Kubewright or kubectl.
func isFormat(value string) bool {
	name, _, _ := strings.Cut(strings.ToLower(value), "=") // as in jsonpath={.users}
	return slices.Contains([]string{"json", "yaml", "yml", "kyaml", "text", "markdown", "html", "table", "wide", "name",
		"jsonpath", "go-template", "custom-columns"}, name)
}
