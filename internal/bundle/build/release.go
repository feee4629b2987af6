package build

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
)

// InvalidError reports a request that can never succeed, such as an undeclared version or platform, or invalid data in
// distro/.
type InvalidError struct{ error }

func (e InvalidError) Unwrap() error { return e.error }

func invalid(format string, a ...any) error { return InvalidError{fmt.Errorf(format, a...)} }

// Release lists the component versions for one Kubernetes version. It is read from a file such as distro/v1.37.yaml,
// for the newest patch of a minor version, or distro/v1.37.1.yaml, for an older patch.
type Release struct {
	Kubernetes string   `json:"kubernetes"` // "v1.37.1", or a release candidate such as "v1.38.0-rc.0"
	Platforms  []string `json:"platforms"`  // "linux/amd64"
	// Revision becomes the revision of the bundle; see bundle.Bundle. Without it, the bundle has the first revision.
	Revision int `json:"revision"`
	// EndOfLife is the day on which upstream stops fixing the minor version, such as "2027-10-28". Only the file of the
	// newest patch has it.
	EndOfLife string `json:"endOfLife"`
	// NewestPatch is upstream's newest known patch of the minor version, if it is newer than Kubernetes. It can be
	// pulled, but not built.
	NewestPatch string `json:"newestPatch"`
	// Experimental is the reason why the version is experimental, or empty. An experimental version is used only if
	// the user names it.
	Experimental string `json:"experimental"`
	// package sets for hosts and images: distro/NAME.yaml
	Distributions []string            `json:"distributions"`
	Components    map[string]Version  `json:"components"` // by directory name in distro/
	Optional      map[string]Optional `json:"optional"`   // components included only on request

	untested bool // Kubernetes is a newer patch than the one that the release file declares
}

// Published returns the Kubernetes version that a pull of this release gets: for a release candidate, the release that
// follows it.
func (r Release) Published() string {
	return strings.TrimSuffix(r.Kubernetes, semver.Prerelease(r.Kubernetes))
}

// Version is the version of a component in a release, with the reason for choosing it.
type Version struct {
	Version string    `json:"version"` // upstream tag: "v3.7.3", "3.10.2"
	Date    time.Time `json:"date"`    // tag date from the module proxy; builds use no other date
	Commit  string    `json:"commit"`  // commit of the tag, if the module proxy reports it
	Source  string    `json:"source"`  // why this version was chosen
	Kubeadm string    `json:"kubeadm"` // kubeadm's default image tag, if it differs
	// ModuleVersion is the pseudo-version of the tag, if the tag is not a valid version of the upstream module.
	ModuleVersion string `json:"moduleVersion"`
	// Edits change the source of the upstream module before it is compiled.
	Edits []SourceEdit `json:"edits"`
}

// commit returns the commit that the binaries report, or "unknown".
func (v Version) commit() string {
	if v.Commit == "" {
		return "unknown"
	}
	return v.Commit
}

var (
	releaseVersion   = regexp.MustCompile(`^v1\.[0-9]+\.[0-9]+$`)
	candidateVersion = regexp.MustCompile(`^v1\.[0-9]+\.0-rc\.[0-9]+$`)
	commitHash       = regexp.MustCompile(`^[0-9a-f]{40}$`)
)

// Releases returns the releases declared in the directory distro, newest first, but with the experimental ones at
// the end. The first is the default. If distro is empty, it uses the embedded directory.
func Releases(distro string) ([]Release, error) {
	dir, release, err := source(distro)
	if err != nil {
		return nil, err
	}
	defer release()
	return readReleases(dir)
}

// readReleases reads all release files in the directory distro, and returns them in the order of Releases. It fails if
// there are none.
func readReleases(distro string) ([]Release, error) {
	files, err := filepath.Glob(filepath.Join(distro, "v1.*.yaml"))
	if err != nil {
		return nil, err
	}

	var list []Release
	for _, f := range files {
		r, err := readRelease(f)
		if err != nil {
			return nil, err
		}
		list = append(list, r)
	}

	if len(list) == 0 {
		return nil,
			invalid(
				"%s declares no releases: pass the distro directory of the Kubewright source, or omit --distro to use the built-in one", distro)
	}
	slices.SortFunc(list, func(a, b Release) int {
		return cmp.Or(bundle.ExperimentalLast(a.Experimental, b.Experimental),
			semver.Compare(b.Kubernetes, a.Kubernetes))
	})
	return list, nil
}

// readRelease reads a release file, such as distro/v1.37.yaml, and reports all its invalid fields in one error.
func readRelease(file string) (Release, error) {
	var r Release
	if err := readYAML(file, &r); err != nil {
		return r, err
	}

	var errs []error
	if !releaseVersion.MatchString(r.Kubernetes) && !candidateVersion.MatchString(r.Kubernetes) {
		errs = append(errs, fmt.Errorf("kubernetes: %q: expected a version such as v1.37.1", r.Kubernetes))
	}
	r.Revision = cmp.Or(r.Revision, bundle.FirstRevision)
	if r.Revision < bundle.FirstRevision || r.Revision > bundle.MaxRevision {
		errs = append(errs, fmt.Errorf("revision: %d: expected a number from %d to %d", r.Revision,
			bundle.FirstRevision, bundle.MaxRevision))
	}
	if len(r.Platforms) == 0 {
		errs = append(errs, errors.New("platforms: expected at least one, such as linux/amd64"))
	}
	if len(r.Components) == 0 {
		errs = append(errs, errors.New("components: expected at least one"))
	}

	all := r.with(r.offered()).Components // regular and optional components, merged by name
	hasDuplicates := len(all) != len(r.Components)+len(r.Optional)
	if hasDuplicates {
		errs = append(errs, errors.New("optional: a component must not also be listed in components"))
	}

	for _, name := range slices.Sorted(maps.Keys(all)) {
		v := all[name]
		if v.Version == "" || v.Source == "" || v.Date.IsZero() {
			errs = append(errs, fmt.Errorf("components.%s: expected version, date and source", name))
		}
		if v.Commit != "" && !commitHash.MatchString(v.Commit) {
			errs = append(errs,
				fmt.Errorf("components.%s.commit: %q: expected 40 hexadecimal digits", name, v.Commit))
		}
	}

	if err := errors.Join(errs...); err != nil {
		return r, invalid("%s: %w", file, err)
	}
	return r, nil
}

// choose returns the release with the given version, or the default release if version is empty. The releases must be
// in the order of Releases. It fails if the release does not support the platform.
func choose(releases []Release, version, platform string) (Release, error) {
	for _, r := range releases {
		// A minor version such as v1.36 selects its newest patch.
		matches := version == "" || r.Kubernetes == version || semver.MajorMinor(r.Kubernetes) == version
		if !matches {
			continue
		}
		if !slices.Contains(r.Platforms, platform) {
			return r, invalid("Kubernetes %s is not available for %s; supported platforms: %s", r.Kubernetes, platform,
				strings.Join(r.Platforms, ", "))
		}
		return r, nil
	}

	var declared []string
	for _, r := range releases {
		declared = append(declared, r.Kubernetes)
	}

	advice := ""
	if base, newer := baseOfNewerPatch(releases, version); newer {
		advice = fmt.Sprintf(". To use this newer patch, which is untested, run \"kubewright bundle pull "+
			"--kubernetes %s\"", version)
		if base.Published() != base.Kubernetes {
			advice += fmt.Sprintf(". For Docker or CRI-O, which cannot be pulled, build the release candidate with "+
				"--kubernetes %s, and set kubernetesVersion: %[1]s", base.Kubernetes)
		}
	}
	return Release{}, invalid("Kubernetes %s is not supported; available versions: %s%s", version,
		strings.Join(declared, ", "), advice)
}

// chooseForPull is like choose, but also accepts a newer patch of a declared minor version. In that case it returns the
// minor version's newest release, marked as untested and with only the field Kubernetes changed. A release that follows
// a declared release candidate counts as a newer patch, and is what the minor version selects.
func chooseForPull(releases []Release, version, platform string) (Release, error) {
	base, newer := baseOfNewerPatch(releases, version)
	if !newer {
		declared, err := choose(releases, version, platform)
		if err != nil || declared.Published() == declared.Kubernetes {
			return declared, err
		}
		if version == declared.Kubernetes {
			return Release{}, invalid("the release candidate %s can only be built: run \"kubewright bundle build "+
				"--kubernetes %[1]s\", or pull the release %s", version, declared.Published())
		}
		base = declared
		version = declared.Published()
	}

	base.Kubernetes = version
	base.untested = true
	return choose([]Release{base}, version, platform)
}

// baseOfNewerPatch returns the newest release of version's minor version, and reports whether version is a newer patch
// of it. The releases must be in the order of Releases.
func baseOfNewerPatch(releases []Release, version string) (base Release, newer bool) {
	for _, r := range releases {
		if semver.MajorMinor(r.Kubernetes) == semver.MajorMinor(version) {
			return r, releaseVersion.MatchString(version) && semver.Compare(version, r.Kubernetes) > 0
		}
	}
	return Release{}, false
}

func readYAML(file string, v any) error {
	b, err := limited.ReadFile(file, limited.Settings)
	if errors.Is(err, fs.ErrNotExist) {
		return invalid("%s does not exist", file)
	}
	if err != nil {
		return err
	}
	if err := yaml.UnmarshalStrict(b, v); err != nil {
		return invalid("%s: %w", file, err)
	}
	return nil
}
