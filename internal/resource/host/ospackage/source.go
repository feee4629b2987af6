package ospackage

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// keyFile is the file that holds Source.Key. apt recognizes an armored key by its extension.
const keyFile = "key.asc"

// sourceFile returns the path of a file that the package manager needs for a source URL. The machine's own
// configuration is not changed.
func (p Packages) sourceFile(name string) string { return path.Join(p.Dir, "source", name) }

// writeSource writes the key and a file that describes the source. It first removes everything that an earlier key
// verified.
func (j *job) writeSource(name, text string) error {
	public := resource.Attributes{Mode: 0o644}
	return errors.Join(j.env.Files.RemoveAll(j.sourceFile("")),
		j.env.Files.Mkdir(j.sourceFile("cache/partial"), resource.Attributes{Mode: 0o755}),
		j.env.Files.Write(j.sourceFile(keyFile), public, strings.NewReader(j.Source.Key)),
		j.env.Files.Write(j.sourceFile(name), public, strings.NewReader(text)))
}

// wrapError adds the package names, the source and a hint to an installation error.
func (s *Source) wrapError(names []string, err error) error {
	if err == nil || isTransient(err) || errors.As(err, &resource.BlockedError{}) {
		return err
	}
	what := strings.Join(names, ", ")
	if s == nil {
		return fmt.Errorf("installing %s from the bundle: %w", what, err)
	}
	return fmt.Errorf("installing %s from %s: %w; check the package names, source and key in hostPreparation.packageManagers",
		what, cmp.Or(s.URL, "the host's package sources"), err)
}
