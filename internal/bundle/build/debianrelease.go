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

// useRelease points apt at a different Debian release on the workstation's Debian mirrors.
func (a apt) useRelease(ctx context.Context, release string) error {
	targets, err := a.run(ctx, a.dir, "apt-get", "indextargets", "--format", "$(REPO_URI) $(CODENAME)",
		"Origin: Debian", "Component: main")
	if err != nil {
		return err
	}
	sources := sourcesList(string(targets), release)
	if sources == "" {
		return fmt.Errorf("cannot download %s packages: none of this machine's apt sources is a Debian mirror. "+
			"Build on Debian, then transfer the bundle with \"kubewright bundle export\" and \"import\"", release)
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

// sourcesList returns a sources.list for release, derived from the "URI CODENAME" lines of another release.
func sourcesList(targets, release string) string {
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
