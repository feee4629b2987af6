package v1alpha1

import (
	"fmt"
	"strings"
)

// The package sources that are not URLs.
const (
	FromBundle = "bundle"
	FromHost   = "host"
)

// PackageManagers holds settings that depend on a host's package manager.
type PackageManagers struct {
	// Apt is for Debian and Ubuntu.
	Apt PackageManager `json:"apt,omitempty"`
	// Dnf is for RHEL, Rocky, Alma and openEuler.
	Dnf PackageManager `json:"dnf,omitempty"`
	// Zypper is for SLES and openSUSE.
	Zypper PackageManager `json:"zypper,omitempty"`
}

// ByName returns the package managers, keyed by their names in the cluster file.
func (m PackageManagers) ByName() map[string]PackageManager {
	return map[string]PackageManager{"apt": m.Apt, "dnf": m.Dnf, "zypper": m.Zypper}
}

// PackageManager sets the packages and the package source for hosts with one package manager.
type PackageManager struct {
	// Packages are installed on these hosts in addition to hostPreparation.packages.
	Packages []string `json:"packages,omitempty"`
	// Source is bundle (apt only), host for the repositories already configured on the host, or a repository URL. The
	// default is bundle if the bundle has packages for the host's distribution, and host otherwise.
	Source string `json:"source,omitempty"`
	// Suite is the part after the URL in apt's sources.list, such as "bookworm main". Omit it for a flat repository.
	Suite string `json:"suite,omitempty"`
	// Key is a file with the repository's ASCII-armored OpenPGP public key. It is required if source is a URL.
	Key string `json:"key,omitempty"`
}

// URL returns Source if it is a URL, and "" otherwise.
func (m PackageManager) URL() string {
	if m.Source == FromBundle || m.Source == FromHost {
		return ""
	}
	return m.Source
}

var (
	rpmName       = lazyRegexp(`^[A-Za-z0-9_][A-Za-z0-9_+.-]*$`)
	repositoryURL = lazyRegexp(`^(https?://[^\s/#?]+|file:///)[^\s#?]*$`)
	aptSuite      = lazyRegexp(`^([\w./+-]*/|[\w./+-]*\w( [\w./+-]+)+)$`)
)

// checkPackageManager validates the packages and the package source of the named manager: apt, dnf or zypper.
func (v *validation) checkPackageManager(name string, m PackageManager) {
	field := "hostPreparation.packageManagers." + name
	namePattern := rpmName
	if name == "apt" {
		namePattern = packageName
	}

	for i, p := range m.Packages {
		if !namePattern().MatchString(p) {
			v.wrongOrMissing(fmt.Sprintf("%s.packages[%d]", field, i), p, "the name of a package, such as xfsprogs")
		}
	}

	switch url := m.URL(); {
	case m.Source == FromBundle && name != "apt":
		v.reject(field+".source", "host or a URL", "bundles have packages for apt only")
	case strings.ContainsAny(url, "@?"): // secrets would appear in plans and errors
		v.reject(field+".source", "a URL without them, or host", "the URL contains credentials or a query")
	case url != "" && !repositoryURL().MatchString(url):
		v.wrongOrMissing(field+".source", url, "bundle, host, or a URL with http, https or file")
	case url != "" && m.Key == "":
		v.wrongOrMissing(field+".key", "", "a file with the public key that the repository is signed with")
	case url == "" && m.Key != "":
		v.reject(field+".key", "a URL as source, or no key", "it is only used with a URL")
	case m.Suite != "" && (url == "" || name != "apt"):
		v.reject(field+".suite", "no suite", "it is only used with a URL for apt")
	default:
		v.matches(field+".suite", m.Suite, aptSuite, `a suite with components, such as "bookworm main"`)
	}
}
