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

// useRelease points apt at a different Debian release on the workstation's Debian mirrors. It reports false if
// apt has no such mirror.
func (a apt) useRelease(ctx context.Context, release string) (bool, error) {
	targets, err := a.run(ctx, a.dir, "apt-get", "indextargets", "--format", "$(REPO_URI) $(CODENAME)",
		"Origin: Debian", "Component: main")
	if err != nil {
		return false, err
	}
	sources := sourcesList(string(targets), release)
	if sources == "" {
		return false, nil
	}
	config, err := os.ReadFile(a.config())
	if err != nil {
		return false, err
	}
	list := filepath.Join(a.dir, "sources.list")
	config = fmt.Appendf(config, "Dir::Etc::SourceList \"%s\";\nDir::Etc::SourceParts \"/dev/null\";\n", list)
	err = errors.Join(os.WriteFile(list, []byte(sources), 0o600), os.WriteFile(a.config(), config, 0o600))
	if err != nil {
		return false, err
	}
	return true, a.update(ctx)
}

// sourcesList returns a sources.list for release, derived from the "URI CODENAME" lines of another release.
func sourcesList(targets, release string) string {
	var lines []string
	for target := range strings.Lines(targets) {
		uri, codename, _ := strings.Cut(strings.TrimSpace(target), " ")
		own, _, _ := strings.Cut(codename, "-")
		// Backports are removed before their release is, and unstable has no source of security updates.
		suffix := codename[len(own):]
		if own != "sid" && slices.Contains([]string{"", "-updates", "-security"}, suffix) {
			lines = append(lines, "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] "+uri+" "+release+
				suffix+" main\n")
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "")
}
