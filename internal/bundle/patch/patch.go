// Package patch moves components to newer patches than their tested versions: it decides which versions are allowed,
// and generates the Go module files to build them with. It does not read distro/ or the bundle store.
package patch

import (
	"errors"
	"fmt"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/bundle"
)

// Choice holds the versions that a user wants in a bundle.
type Choice struct {
	Versions bundle.Versions
	// Skip, if not nil, receives the reason for each version that does not fit, which is then not an error.
	Skip func(reason string)
}

// Untested returns the chosen versions that differ from the tested versions of a Kubernetes release. tested returns a
// component's tested version. A chosen version that is not a newer patch of the tested one is an error. If c.Skip is
// set, such a version is left out instead, and c.Skip receives the reason.
func (c Choice) Untested(kubernetes string, tested func(component string) string) (bundle.Versions, error) {
	untested := bundle.Versions{}
	var errs []error
	for _, name := range c.Versions.Names() {
		base := tested(name)
		wanted := c.Versions[name]
		switch {
		case wanted == base: // tested, so not listed
		case IsNewer(wanted, base):
			untested[name] = wanted
		case c.Skip != nil:
			c.Skip(Misfit(name, wanted, base, kubernetes))
		default:
			errs = append(errs, fmt.Errorf("%s; remove it, or choose a newer patch of %s",
				Misfit(name, wanted, base, kubernetes), semver.MajorMinor(base)))
		}
	}
	return untested, errors.Join(errs...)
}

// IsNewer reports whether version is a newer patch of the same minor version as base.
func IsNewer(version, base string) bool {
	return semver.MajorMinor(version) == semver.MajorMinor(base) && semver.Compare(version, base) > 0
}

// Misfit explains why the wanted version of a component is not a newer patch of base.
func Misfit(component, wanted, base, kubernetes string) string {
	relation := "a different minor version than"
	if semver.Compare(wanted, base) < 0 {
		relation = "older than"
	}
	return fmt.Sprintf("versions.%s: %s is %s %s, which comes with Kubernetes %s", component, wanted, relation, base,
		kubernetes)
}
