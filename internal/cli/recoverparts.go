package cli

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/cluster"
)

// writeParts writes a recovered cluster file to out, and creates those of its included files that are missing. packed
// holds the cluster file followed by the included files. If an included file has other content here, or its path is not
// safe to create, writeParts writes only packed to out, which is a complete cluster file too.
func writeParts(c *cobra.Command, out string, packed []byte) error {
	parts := v1alpha1.SplitParts(packed)
	if len(parts) == 1 {
		return writeNew(out, packed)
	}

	var missing []v1alpha1.Part
	for _, p := range parts[1:] { // the first part is the cluster file itself
		path := cluster.Resolve(filepath.Dir(out), p.Path)
		info, err := os.Stat(path)
		// The path came from a host, so it must not lead outside this directory or to the cluster file itself.
		safeToCreate := path != filepath.Clean(out) && (mayCreate(p.Path) || mayCreate(path))
		switch {
		case err == nil && info.Mode().IsRegular() && holdsPart(path, p):
			// The file already has this content.
		case errors.Is(err, fs.ErrNotExist) && safeToCreate:
			missing = append(missing, v1alpha1.Part{Path: path, Content: p.Content})
		default:
			warningsOf(c).warn("the included files are recovered inside " + out + ", because " + path +
				" has other content, or is not a YAML or JSON file below this directory")
			return writeNew(out, packed)
		}
	}

	// The cluster file comes last, so that a failed command can be repeated.
	for _, p := range append(missing, v1alpha1.Part{Path: out, Content: parts[0].Content}) {
		if err := os.MkdirAll(filepath.Dir(p.Path), 0o755); err != nil {
			return err
		}
		if err := writeNew(p.Path, p.Content); err != nil {
			return err
		}
		if p.Path != out {
			c.PrintErrln("Recovered the included file", p.Path)
		}
	}
	return nil
}

// mayCreate reports whether a path that came from a host is safe to create: a relative path of a YAML or JSON file,
// without parent or hidden directories.
func mayCreate(path string) bool {
	return regexp.MustCompile(`^([^./~][^/]*/)*[^./~][^/]*\.(ya?ml|json)$`).MatchString(path)
}

// holdsPart reports whether a file has the text of a part, in any encoding.
func holdsPart(path string, p v1alpha1.Part) bool {
	packed := func(content []byte) []byte { return v1alpha1.JoinParts([]v1alpha1.Part{{}, {Content: content}}) }
	content, err := limited.ReadFile(path, v1alpha1.MaxFileSize)
	return err == nil && bytes.Equal(packed(content), packed(p.Content))
}
