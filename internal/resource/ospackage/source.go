package ospackage

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// keyFile holds Source.Key; apt knows an armored key by the ending.
const keyFile = "key.asc"

// sourceFile is a file that the package manager needs for a URL. The machine's own configuration is not changed.
func (p Packages) sourceFile(name string) string { return path.Join(p.Dir, "source", name) }

// writeSource writes the key and a file that describes the source. Nothing stays that another key has verified.
func (j *job) writeSource(name, text string) error {
	public := resource.Attributes{Mode: 0o644}
	return errors.Join(j.env.Files.RemoveAll(j.sourceFile("")),
		j.env.Files.Mkdir(j.sourceFile("cache/partial"), resource.Attributes{Mode: 0o755}),
		j.env.Files.Write(j.sourceFile(keyFile), public, strings.NewReader(j.Source.Key)),
		j.env.Files.Write(j.sourceFile(name), public, strings.NewReader(text)))
}

// failed adds to an error what was to be installed from where, and what to look at.
func (s *Source) failed(names []string, err error) error {
	if err == nil || isTransient(err) || errors.As(err, &resource.BlockedError{}) {
		return err
	}
	what := strings.Join(names, ", ")
	if s == nil {
		return fmt.Errorf("installing %s from the bundle: %w", what, err)
	}
	return fmt.Errorf("installing %s from %s: %w; check names, source and key in hostPreparation.packageManagers",
		what, cmp.Or(s.URL, "the host's sources"), err)
}
