package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// aptSource is the component "main" of a suite on a Debian mirror.
type aptSource struct{ uri, suite string }

type aptSources []aptSource

// complete reports whether the sources include a release and its security updates.
func (all aptSources) complete(release string) bool {
	has := func(suite string) bool {
		return slices.ContainsFunc(all, func(s aptSource) bool { return s.suite == suite })
	}
	return has(release) && has(release+"-security")
}

// debianSources returns the sources for a release on the Debian mirrors whose lists apt has downloaded.
func (a apt) debianSources(ctx context.Context, release string) (aptSources, error) {
	targets, err := a.run(ctx, a.dir, "apt-get", "indextargets", "--format", "$(REPO_URI) $(CODENAME)",
		"Origin: Debian", "Component: main")
	return sourcesOfRelease(string(targets), release), err
}

// sourcesOfRelease derives the sources for a release from the "URI CODENAME" lines of any release.
func sourcesOfRelease(targets, release string) aptSources {
	var sources aptSources
	for target := range strings.Lines(targets) {
		uri, codename, _ := strings.Cut(strings.TrimSpace(target), " ")
		targetRelease, _, _ := strings.Cut(codename, "-")
		suffix := codename[len(targetRelease):]
		// Backports are removed before their release is, and unstable has no source of security updates.
		wanted := targetRelease != "sid" && slices.Contains([]string{"", "-updates", "-security"}, suffix)
		if s := (aptSource{uri: uri, suite: release + suffix}); wanted && !slices.Contains(sources, s) {
			sources = append(sources, s)
		}
	}
	return sources
}

// withOnly returns an apt that uses the given sources instead of the workstation's.
func (a apt) withOnly(ctx context.Context, sources aptSources) (*apt, error) {
	var text []byte
	for _, s := range sources {
		text = fmt.Appendf(text, "deb [signed-by=%s] %s %s main\n", a.keyring, s.uri, s.suite)
	}
	list := filepath.Join(a.dir, "sources.list")
	if err := os.WriteFile(list, text, 0o600); err != nil {
		return nil, err
	}

	// The workstation's default release and pins refer to its own sources, and apt fails if that release is missing.
	a.options = slices.Concat(a.options, []string{
		"-o", "Dir::Etc::SourceList=" + list, "-o", "Dir::Etc::SourceParts=/dev/null",
		"-o", "Dir::Etc::Preferences=/dev/null", "-o", "Dir::Etc::PreferencesParts=/dev/null",
		"-o", "APT::Default-Release=",
	})
	if err := a.update(ctx); err != nil {
		return nil, err
	}
	return &a, nil
}
