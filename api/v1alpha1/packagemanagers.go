package v1alpha1

import (
	"fmt"
	"strings"
)

// Sources of packages besides URLs.
const (
	FromBundle = "bundle"
	FromHost   = "host"
)

// PackageManagers has what differs between hosts by their package manager.
type PackageManagers struct {
	// Apt is for Debian and Ubuntu.
	Apt PackageManager `json:"apt,omitempty"`
	// Dnf is for RHEL, Rocky, Alma and openEuler.
	Dnf PackageManager `json:"dnf,omitempty"`
	// Zypper is for SLES and openSUSE.
	Zypper PackageManager `json:"zypper,omitempty"`
}

// ByName has them as the cluster file calls them.
func (m PackageManagers) ByName() map[string]PackageManager {
	return map[string]PackageManager{"apt": m.Apt, "dnf": m.Dnf, "zypper": m.Zypper}
}

// PackageManager says what hosts with one package manager install, and from where.
type PackageManager struct {
	// Packages are installed on these hosts in addition to hostPreparation.packages.
	Packages []string `json:"packages,omitempty"`
	// Source is bundle (apt only), host for the sources that the host is configured with, or the URL of a repository.
	// Without it, the bundle is used where it has packages for the host's distribution, and otherwise host.
	Source string `json:"source,omitempty"`
	// Suite is what follows the URL in apt's sources.list, such as "bookworm main". A flat repository has none.
	Suite string `json:"suite,omitempty"`
	// Key is a file with the armored OpenPGP public key that signatures are checked with. A URL requires it.
	Key string `json:"key,omitempty"`
}

// URL is Source if that is one.
func (m PackageManager) URL() string {
	if m.Source == FromBundle || m.Source == FromHost {
		return ""
	}
	return m.Source
}

var (
	rpmName       = form(`^[A-Za-z0-9_][A-Za-z0-9_+.-]*$`)
	repositoryURL = form(`^(https?://[^\s/#?]+|file:///)[^\s#?]*$`)
	aptSuite      = form(`^([\w./+-]*/|[\w./+-]*\w( [\w./+-]+)+)$`)
)

func (v *validation) checkPackageManager(name string, m PackageManager) {
	field, like := "hostPreparation.packageManagers."+name, rpmName
	if name == "apt" {
		like = packageName
	}
	for i, p := range m.Packages {
		if !like().MatchString(p) {
			v.wrongOrMissing(fmt.Sprintf("%s.packages[%d]", field, i), p, "the name of a package, such as xfsprogs")
		}
	}
	switch url := m.URL(); {
	case m.Source == FromBundle && name != "apt":
		v.say(field+".source", "host or a URL", "bundles have packages for apt only")
	case strings.ContainsAny(url, "@?"): // it would show in plans and errors
		v.say(field+".source", "a URL without them, or host", "it has credentials or a query")
	case url != "" && !repositoryURL().MatchString(url):
		v.wrongOrMissing(field+".source", url, "bundle, host, or a URL with http, https or file")
	case url != "" && m.Key == "":
		v.wrongOrMissing(field+".key", "", "a file with the public key that the repository is signed with")
	case url == "" && m.Key != "":
		v.say(field+".key", "a URL as source, or no key", "it is only used with a URL")
	case m.Suite != "" && (url == "" || name != "apt"):
		v.say(field+".suite", "no suite", "it is only used with a URL for apt")
	default:
		v.matches(field+".suite", m.Suite, aptSuite, `a suite with components, such as "bookworm main"`)
	}
}
