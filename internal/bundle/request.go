package bundle

import (
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
)

// Request describes a bundle that the user has to pull or build. Messages render it as a command line.
type Request struct {
	Kubernetes string   // empty for the newest supported version
	Platform   string   // empty if the platform of the hosts is unknown
	With       []string // optional components to add
	Versions   Versions // newer patches than the tested ones
	Store      string   // directory of the store; empty for the default store
	// Build asks for a build even if the bundle could be pulled.
	Build bool
	// UpdatePackages asks for the newest Debian packages, instead of those that the store has.
	UpdatePackages bool
}

// Request returns the request that creates the bundle again, with the given optional components added to its own. A
// built bundle is built again, because a pull would replace every binary and so restart the whole cluster. A nil
// bundle, which commands such as status work with, requests the newest one.
func (b *Bundle) Request(with ...string) Request {
	if b == nil {
		return Request{With: with}
	}
	lacking := slices.DeleteFunc(slices.Clone(with),
		func(name string) bool { return slices.Contains(b.Optional, name) })
	return Request{Kubernetes: b.Kubernetes, Platform: b.Platform, With: lacking, Store: b.store, Build: !b.Pulled(),
		Versions: b.UntestedVersions}
}

// Request returns the request for the newest supported bundle in this store.
func (s *Store) Request() Request {
	if s.dir == DefaultDir() {
		return Request{}
	}
	return Request{Store: s.dir}
}

// Pulled reports whether the bundle was assembled from upstream's releases.
func (b *Bundle) Pulled() bool {
	return slices.ContainsFunc(b.Parts, func(p Part) bool { return p.Verified != "" })
}

// buildOnly reports whether an optional component is absent from distro/upstream.yaml, and so cannot be pulled.
func buildOnly(component string) bool { return component == "cri-o" || component == "docker" }

func (r Request) builds() bool {
	isReleaseCandidate := semver.Prerelease(r.Kubernetes) != ""
	return r.Build || isReleaseCandidate || slices.ContainsFunc(r.With, buildOnly)
}

// Command returns the command line that creates the bundle, quoted for a POSIX shell.
func (r Request) Command() string {
	command := "kubewright bundle pull"
	if r.builds() {
		command = "kubewright bundle build"
	}

	for _, flag := range [][2]string{
		{"kubernetes", r.Kubernetes}, {"with", strings.Join(r.With, ",")}, {"versions", r.Versions.String()},
		{"platform", r.Platform}, {"store", r.Store},
	} {
		if name, value := flag[0], flag[1]; value != "" {
			command += " --" + name + " " + shellWord(value)
		}
	}
	if r.UpdatePackages {
		command += " --update-packages"
	}
	return command
}

// String returns the command in double quotes, for use in a sentence. It adds that a build needs Linux.
func (r Request) String() string {
	if r.builds() {
		return `"` + r.Command() + `" (on Linux)`
	}
	return `"` + r.Command() + `"`
}

// CollectCommand returns the command line that collects the charts and images of a cluster file into this store.
func (s *Store) CollectCommand(file string) string {
	command := "kubewright bundle collect --file " + shellWord(file)
	if dir := s.Request().Store; dir != "" {
		command += " --store " + shellWord(dir)
	}
	return command
}

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// shellWord quotes s if a shell would split or expand it.
func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
