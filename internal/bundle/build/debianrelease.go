package build

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// useRelease has apt ask this computer's mirrors of Debian for another release.
func (a apt) useRelease(ctx context.Context, release string) error {
	targets, err := a.run(ctx, a.dir, "apt-get", "indextargets", "--format", "$(REPO_URI) $(CODENAME)",
		"Origin: Debian", "Component: main")
	if err != nil {
		return err
	}
	sources := sourcesOf(string(targets), release)
	if sources == "" {
		return fmt.Errorf("no package source of this computer is a mirror of Debian, which has the packages of %s. "+
			"Build on Debian, and bring the bundle here with \"kubewright bundle export\" and \"import\"", release)
	}
	config, err := os.ReadFile(a.config())
	if err != nil {
		return err
	}
	list := filepath.Join(a.dir, "sources.list")
	config = fmt.Appendf(config, "Dir::Etc::SourceList \"%s\";\nDir::Etc::SourceParts \"/dev/null\";\n", list)
	err = errors.Join(os.WriteFile(list, []byte(sources), 0o600), os.WriteFile(a.config(), config, 0o600))
	if err != nil {
		return err
	}
	return a.update(ctx)
}

// sourcesOf is the sources.list of a release, made of lines "URI CODENAME" of another.
func sourcesOf(targets, release string) string {
	var lines []string
	for target := range strings.Lines(targets) {
		uri, codename, _ := strings.Cut(strings.TrimSpace(target), " ")
		own, _, _ := strings.Cut(codename, "-")
		lines = append(lines, "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] "+uri+" "+release+
			strings.TrimPrefix(codename, own)+" main\n")
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}
