package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/engine/agent/packed"
)

// release holds the executables of one commit.
type release struct {
	version          string    // without the leading "v"; see releaseVersion
	time             time.Time // the time of the commit
	programs, agents []executable
}

// executable is a compiled Go program.
type executable struct {
	path    string
	content []byte
	info    *debug.BuildInfo
}

func (e executable) goos() string     { return e.setting("GOOS") }
func (e executable) goarch() string   { return e.setting("GOARCH") }
func (e executable) platform() string { return e.goos() + "/" + e.goarch() }

// setting returns the value of a build setting, or "" if it was not recorded.
func (e executable) setting(key string) string {
	for _, s := range e.info.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	return ""
}

// fileName returns the name of a file of the release.
func (r release) fileName(suffix string) string { return project + "_" + r.version + suffix }

// readRelease reads the executables at the given paths.
func readRelease(programPaths, agentPaths []string) (release, error) {
	programs, err := readExecutables(programPaths)
	if err != nil {
		return release{}, err
	}
	agents, err := readExecutables(agentPaths)
	if err != nil {
		return release{}, err
	}
	return newRelease(programs, agents)
}

// readExecutables returns the executables at the given paths, sorted by platform.
func readExecutables(paths []string) ([]executable, error) {
	var all []executable
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		info, err := buildinfo.Read(bytes.NewReader(content))
		if err != nil {
			return nil, fmt.Errorf("reading the build information of %s: %w", path, err)
		}
		all = append(all, executable{path: path, content: content, info: info})
	}
	slices.SortFunc(all, func(a, b executable) int { return strings.Compare(a.platform(), b.platform()) })
	return all, nil
}

// newRelease returns the release that consists of the executables. It checks that all have the same version from Git,
// and that every program embeds every agent.
func newRelease(programs, agents []executable) (release, error) {
	first := programs[0]
	committed, err := time.Parse(time.RFC3339, first.setting("vcs.time"))
	if err != nil || !semver.IsValid(first.info.Main.Version) {
		return release{}, fmt.Errorf("%s has no version from Git. Run make release in a clone of the repository: Go "+
			"records no version in a linked worktree or an unpacked archive", first.path)
	}

	for _, e := range slices.Concat(programs, agents) {
		if e.info.Main.Version != first.info.Main.Version {
			return release{}, fmt.Errorf("%s has version %s, but %s has %s. Run make release again, and do not change "+
				"the repository while it runs", e.path, e.info.Main.Version, first.path, first.info.Main.Version)
		}
	}

	for _, agent := range agents {
		// An embedded agent is packed, so search for its header instead of its content.
		header := []byte(packed.Describe(agent.platform(), agent.content).Line())
		for _, p := range programs {
			if !bytes.Contains(p.content, header) {
				return release{}, fmt.Errorf("%s does not embed %s. Run make release again", p.path, agent.path)
			}
		}
	}
	return release{version: releaseVersion(first.info.Main.Version), time: committed.UTC(), programs: programs,
		agents: agents}, nil
}

// pseudoSuffix matches the commit's time and hash in a Go pseudo-version.
var pseudoSuffix = regexp.MustCompile(`(\d{14})-([0-9a-f]{12})`)

// releaseVersion returns the version for file names and packages, given the module's version. That is the tag without
// its "v" or, for an untagged commit, a prerelease with the word "snapshot". nFPM converts a prerelease to the form
// that dpkg and rpm sort before the release.
func releaseVersion(moduleVersion string) string {
	if module.IsPseudoVersion(moduleVersion) {
		moduleVersion = pseudoSuffix.ReplaceAllString(moduleVersion, "snapshot.$1.g$2")
	}
	return strings.TrimPrefix(moduleVersion, "v")
}
