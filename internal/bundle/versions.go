package bundle

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/semver"
)

// Versions maps the names of components to their versions, such as "etcd" to "v3.7.5".
type Versions map[string]string

// ParseVersions parses a list such as "etcd=v3.7.5,runc=v1.4.1", as written by Versions.String. The "v" is optional.
// It rejects pre-releases and incomplete versions, and returns nil for an empty text.
func ParseVersions(text string) (Versions, error) {
	if text == "" {
		return nil, nil
	}

	versions := Versions{}
	for entry := range strings.SplitSeq(text, ",") {
		name, version, _ := strings.Cut(entry, "=")
		version = "v" + strings.TrimPrefix(version, "v")
		isRelease := semver.Canonical(version) == version && semver.Prerelease(version) == ""
		isDuplicate := versions[name] != ""
		isTooLong := len(name+version) > 64
		isValidName := commandPattern.MatchString(name)
		if isTooLong || !isValidName || !isRelease || isDuplicate {
			return nil, fmt.Errorf("%.64q is invalid; expected each component once, in the form etcd=v3.7.5", entry)
		}
		versions[name] = version
	}
	return versions, nil
}

// Names returns the sorted names of the components.
func (v Versions) Names() []string { return slices.Sorted(maps.Keys(v)) }

// String returns the versions in the form "etcd=v3.7.5,runc=v1.5.4".
func (v Versions) String() string {
	var entries []string
	for _, name := range v.Names() {
		entries = append(entries, name+"="+v[name])
	}
	return strings.Join(entries, ",")
}

// Versions returns the version of each component, and the Debian version of each host image, such as "host-haproxy".
func (b *Bundle) Versions() Versions {
	all := Versions{}
	for _, p := range b.Parts {
		switch {
		case p.Test || p.Version == "": // test-only parts and package repositories are not listed
		case p.Kind == Image && strings.HasPrefix(p.ShortName(), HostImagePrefix):
			all[p.ShortName()] = p.Version
		case !semver.IsValid(all[p.Component]): // a component may include other software, such as BusyBox 1.37.0-glibc
			all[p.Component] = p.Version
		}
	}
	return all
}

// UntestedWarnings returns a warning for each untested or experimental version in the bundle.
func (b *Bundle) UntestedWarnings() (warnings []string) {
	const untested = " is untested: it is newer than the patches that Kubewright was tested with when the bundle was "
	if b.Experimental != "" {
		warnings = append(warnings, "Kubernetes "+b.Kubernetes+" is experimental: "+b.Experimental)
	} else if b.Untested {
		warnings = append(warnings, "Kubernetes "+b.Kubernetes+untested+"pulled")
	}
	for _, name := range b.UntestedVersions.Names() {
		warnings = append(warnings, name+" "+b.UntestedVersions[name]+untested+"created")
	}
	return warnings
}
