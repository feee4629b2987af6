package v1alpha1

import (
	"maps"
	"slices"
	"strings"
)

// Versions chooses newer patches of node software than those that Kubewright was tested with.
type Versions struct {
	// Runc is the version of runc, such as v1.5.4.
	Runc string `json:"runc,omitempty"`
	// Containerd is the version of containerd, such as v2.4.4.
	Containerd string `json:"containerd,omitempty"`
	// Etcd is the version of etcd, such as v3.7.5.
	Etcd string `json:"etcd,omitempty"`
	// CoreDNS is the version of CoreDNS, such as v1.14.7.
	CoreDNS string `json:"coredns,omitempty"`
	// CNI is the version of the CNI plugins, such as v1.9.2.
	CNI string `json:"cni,omitempty"`
	// Flannel is the version of flannel, such as v0.28.12.
	Flannel string `json:"flannel,omitempty"`
}

func (v Versions) fields() map[string]string {
	return map[string]string{"runc": v.Runc, "containerd": v.Containerd, "etcd": v.Etcd, "coredns": v.CoreDNS,
		"cni": v.CNI, "flannel": v.Flannel}
}

// PatchableComponents returns the sorted field names of Versions, which are also the names of components in a bundle.
func PatchableComponents() []string { return slices.Sorted(maps.Keys(Versions{}.fields())) }

// ByComponent returns the versions that are set, each with a leading "v".
func (v Versions) ByComponent() map[string]string {
	chosen := map[string]string{}
	for name, version := range v.fields() {
		if version != "" {
			chosen[name] = "v" + strings.TrimPrefix(version, "v")
		}
	}
	return chosen
}

var patchVersion = lazyRegexp(`^v?(0|[1-9][0-9]{0,3})(\.(0|[1-9][0-9]{0,3})){2}$`)

// checkVersions checks only the form. Which minor versions are valid depends on the bundle.
func (v *validation) checkVersions(versions Versions) {
	for _, name := range PatchableComponents() {
		v.matches("versions."+name, versions.fields()[name], patchVersion,
			"a release with three numbers and no suffix, such as v1.2.3")
	}
}
