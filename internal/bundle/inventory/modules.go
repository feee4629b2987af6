package inventory

import (
	"cmp"
	"path"
	"regexp"
	"runtime/debug"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// StandardLibrary is the module path under which advisories and scanners know Go's standard library.
const StandardLibrary = "stdlib"

// Module is a Go module.
type Module struct {
	Path    string
	Version string // a semantic version, or "" if it is unknown
	// Own is true if the module is released with the component, and has the same patch number.
	Own bool
}

// projectModules maps each upstream component to the module under which advisories name its releases. The binaries of
// etcd and Calico do not list that module.
var projectModules = map[string]string{
	"calico":         "github.com/projectcalico/calico/v3",
	"cni":            "github.com/containernetworking/plugins",
	"containerd":     "github.com/containerd/containerd/v2",
	"coredns":        "github.com/coredns/coredns",
	"cri-o":          "github.com/cri-o/cri-o",
	"crictl":         "sigs.k8s.io/cri-tools",
	"docker":         "github.com/Mirantis/cri-dockerd",
	"etcd":           "go.etcd.io/etcd/v3",
	"flannel":        "github.com/flannel-io/flannel",
	"helm":           "helm.sh/helm/v4",
	"kubernetes":     "k8s.io/kubernetes",
	"local-storage":  "github.com/rancher/local-path-provisioner",
	"metallb":        "go.universe.tf/metallb",
	"metrics-server": "sigs.k8s.io/metrics-server",
	"registry":       "github.com/distribution/distribution/v3",
	"runc":           "github.com/opencontainers/runc",
	"traefik":        "github.com/traefik/traefik/v3",
}

// Component identifies a release of a bundle's component.
type Component struct {
	Name    string `json:"name"`
	Version string `json:"version"`
}

// Project returns the module of the upstream release that the part contains. It does not depend on build information.
// There is none for other parts, such as the BusyBox image of local-storage.
func (p Part) Project() (_ Module, exists bool) {
	modulePath, known := projectModules[p.Component]
	return Module{modulePath, p.Version, true}, known && semver.IsValid(p.Version)
}

// ComponentOf returns the component whose release provides a binary. In a pulled bundle, some parts contain a copy of
// Kubewright's agent, which no patch of the part changes.
func (p Part) ComponentOf(b Binary) Component {
	if b.Info != nil && b.Info.Main.Path == "github.com/kubewright/kubewright" {
		return Component{"kubewright", knownVersion(b.Info.Main.Version)}
	}
	return Component{p.Component, p.Version}
}

// Modules returns the standard library and the modules in a binary of the component. A module that is replaced by
// another is listed as the replacement.
//
// Upstream builds its binaries from a Git checkout, so the project's own modules have no version, or one that Go
// derived from the commit. Modules marks them as Own, and gives them the version that they have in the component's
// release.
func (c Component) Modules(b Binary) []Module {
	if b.Info == nil {
		return nil
	}

	modules := []Module{{Path: StandardLibrary, Version: GoVersion(b.Info.GoVersion)}}
	for i, linked := range append([]*debug.Module{&b.Info.Main}, b.Info.Deps...) {
		if linked.Path == "" { // a binary that was built from a list of files has no main module
			continue
		}

		m := Module{Path: linked.Path, Version: knownVersion(linked.Version)}
		if r := linked.Replace; r != nil {
			m.Version = knownVersion(r.Version)
			if m.Version != "" { // otherwise, the replacement is a directory
				m.Path = r.Path
			}
		}

		isMain := i == 0
		released := c.versionOf(m.Path) // empty if the module is not part of the component's project
		// A module of the project that is required in another version is an ordinary dependency.
		isFromCheckout := isMain || m.Version == "" || m.Version == released
		if released != "" && isFromCheckout {
			m.Version = released
			m.Own = true
		}
		modules = append(modules, m)
	}
	return modules
}

// versionOf returns the version that a module has if it is released with the component, or "" if it cannot be.
func (c Component) versionOf(modulePath string) string {
	switch {
	case modulePath == projectModules[c.Name], c.Name == "etcd" && strings.HasPrefix(modulePath, "go.etcd.io/etcd/"):
		return knownVersion(c.Version)
	case c.Name == "kubernetes" && path.Dir(modulePath) == "k8s.io":
		return knownVersion(strings.Replace(c.Version, "v1.", "v0.", 1))
	}
	return ""
}

// knownVersion returns "" for placeholders such as "(devel)", and other versions unchanged.
func knownVersion(version string) string {
	if !semver.IsValid(version) || version == "v0.0.0" || module.IsZeroPseudoVersion(version) {
		return ""
	}
	return version
}

var goRelease = regexp.MustCompile(`^go(\d+\.\d+)(\.\d+)?(?:(beta|rc)(\d+))?`)

// GoVersion returns the semantic version of a toolchain such as "go1.26.8 X:boringcrypto", or "" if it is unknown.
func GoVersion(toolchain string) string {
	m := goRelease.FindStringSubmatch(toolchain)
	if m == nil {
		return ""
	}
	version := "v" + m[1] + cmp.Or(m[2], ".0")
	if m[3] != "" {
		version += "-" + m[3] + "." + m[4]
	}
	return knownVersion(version)
}
