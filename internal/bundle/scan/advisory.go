package scan

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// Advisory identifies an entry of the database.
type Advisory struct {
	ID      string   `json:"id"`                // "GO-2022-1059"
	Aliases []string `json:"aliases,omitempty"` // CVE and GHSA IDs
	Summary string   `json:"summary"`
}

func (a Advisory) hasID(id string) bool {
	equal := func(other string) bool { return strings.EqualFold(id, other) }
	return equal(a.ID) || slices.ContainsFunc(a.Aliases, equal)
}

// entry is an advisory in the OSV format, as described at https://go.dev/security/vuln/database.
type entry struct {
	Advisory
	Modified, Withdrawn time.Time
	Affected            []affected
}

// affected lists affected versions of one module. An entry may have several for the same module.
type affected struct {
	Package struct{ Name string }
	Ranges  []versionRange
	Go      struct {
		Imports []platforms
		// CustomRanges hold releases that the module proxy does not serve, such as Calico's.
		CustomRanges []versionRange `json:"custom_ranges"`
	} `json:"ecosystem_specific"`
}

// platforms limits an affected package to some platforms. An empty list stands for all.
type platforms struct{ GOOS, GOARCH []string }

type versionRange struct{ Events []event }

// event starts or ends an interval of affected versions.
type event struct{ Introduced, Fixed string }

func (e event) version() string {
	if e.Introduced == "0" {
		return "v0.0.0-0" // precedes all pseudo-versions
	}
	return "v" + cmp.Or(e.Introduced, e.Fixed)
}

// parseEntry parses an advisory in the OSV format, and sorts the events of its ranges by version. It rejects versions
// that it cannot compare, because ignoring them would hide findings.
func parseEntry(content []byte) (*entry, error) {
	var e entry
	if err := json.Unmarshal(content, &e); err != nil {
		return nil, err
	}
	if e.ID == "" {
		return nil, errors.New("the advisory has no ID")
	}

	for _, a := range e.Affected {
		for _, r := range a.Ranges {
			for _, event := range r.Events {
				if !semver.IsValid(event.version()) {
					return nil, fmt.Errorf("invalid version %.50q", event.version())
				}
			}
			slices.SortStableFunc(r.Events, func(a, b event) int { return semver.Compare(a.version(), b.version()) })
		}
	}
	return &e, nil
}

// affects reports whether a version of a module is affected on a platform such as "linux/amd64".
func (e *entry) affects(module, version, platform string) bool {
	return slices.ContainsFunc(e.Affected, func(a affected) bool {
		return a.Package.Name == module && a.appliesTo(platform) && a.contains(version)
	})
}

func (a affected) contains(version string) bool {
	// If the fix is only in a custom range, the regular range has no end. Current etcd would match flaws of 3.4.
	if len(fixesAfter(a.Ranges, version)) == 0 && len(a.Go.CustomRanges) == 1 && a.Go.CustomRanges[0].endsBy(version) {
		return false
	}
	return len(a.Ranges) == 0 || slices.ContainsFunc(a.Ranges, func(r versionRange) bool { return r.contains(version) })
}

// endsBy reports whether a range ends with a fix, at or before a version. Custom ranges may use another numbering than
// the module, so the major versions must agree.
func (r versionRange) endsBy(version string) bool {
	var last event
	for _, last = range r.Events {
		if !semver.IsValid(last.version()) || semver.Compare(last.version(), version) > 0 {
			return false
		}
	}
	return last.Fixed != "" && semver.Major(last.version()) == semver.Major(version)
}

func (a affected) appliesTo(platform string) bool {
	goos, goarch, _ := strings.Cut(platform, "/")
	return len(a.Go.Imports) == 0 || slices.ContainsFunc(a.Go.Imports, func(p platforms) bool {
		return (len(p.GOOS) == 0 || slices.Contains(p.GOOS, goos)) &&
			(len(p.GOARCH) == 0 || slices.Contains(p.GOARCH, goarch))
	})
}

func (r versionRange) contains(version string) bool {
	inside := len(r.Events) == 0
	for _, e := range r.Events {
		if semver.Compare(e.version(), version) <= 0 {
			inside = e.Introduced != ""
		}
	}
	return inside
}

// fixedIn returns the first later version of a module that is not affected, or "" if the advisory names none.
func (e *entry) fixedIn(module, version, platform string) string {
	var regular, custom []versionRange
	for _, a := range e.Affected {
		if a.Package.Name == module {
			regular = append(regular, a.Ranges...)
			custom = append(custom, a.Go.CustomRanges...)
		}
	}
	fixes := slices.DeleteFunc(fixesAfter(regular, version),
		func(fix string) bool { return e.affects(module, fix, platform) })
	return cmp.Or(append(fixes, fixesAfter(custom, version)...)...)
}

// fixesAfter returns the fixed versions that are newer than version, oldest first.
func fixesAfter(ranges []versionRange, version string) (fixes []string) {
	for _, r := range ranges {
		for _, e := range r.Events {
			if e.Fixed != "" && semver.Compare(e.version(), version) > 0 {
				fixes = append(fixes, e.version())
			}
		}
	}
	semver.Sort(fixes)
	return fixes
}
