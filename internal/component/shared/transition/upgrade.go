package transition

import (
	"cmp"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
)

// ControlPlaneBundle returns the bundles that provide the control plane binaries.
func ControlPlaneBundle(c component.Context) *bundle.Set { return cmp.Or(c.NextBundle, c.Bundle) }

// EmulatedVersion returns the minor version that the control plane binaries must emulate, such as "1.36", or "" if they
// run as their own version.
func EmulatedVersion(c component.Context) string {
	if c.NextBundle == nil {
		return ""
	}
	return strings.TrimPrefix(semver.MajorMinor(c.Bundle.Kubernetes), "v")
}

// ReplacesAPIServer reports whether a host's API server runs or emulates a version other than the desired one.
func ReplacesAPIServer(c component.Context, f facts.Host) bool {
	current := component.APIVersion(f)
	userEmulates := c.Cluster.Cluster.APIServer.ExtraArgs["emulated-version"] !=
		"" // the user sets the emulated version
	return current != "" && (current != ControlPlaneBundle(c).Kubernetes ||
		(!userEmulates && f.Kubernetes.Settings[facts.Emulated] != EmulatedVersion(c)))
}

// Upgrades reports whether any API server of a running cluster runs or emulates a version other than the desired one.
func Upgrades(c component.Context) bool {
	return c.Running && slices.ContainsFunc(c.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
		return ReplacesAPIServer(c, c.Hosts[h.Name])
	})
}

// Outdated reports whether a joined node's kubelet is to be upgraded to a newer minor version.
func Outdated(c component.Context, h v1alpha1.Host) bool {
	return OlderKubelet(c, h) && c.Hosts[h.Name].Kubernetes.Joined && c.Cluster.IsNode(h)
}

// ReplacesMember reports whether the etcd member on a host with a healthy API server gets a new version or new CAs.
func ReplacesMember(c component.Context, f facts.Host) bool {
	image, _ := c.Bundle.Image("etcd")
	currentImage := f.Kubernetes.Manifests[facts.MainEtcd+".yaml"]
	return c.Restore == nil && f.Kubernetes.API && f.Kubernetes.Etcd.Quorum && currentImage != "" &&
		(currentImage != image.Name || f.Kubernetes.Settings[facts.EtcdKeys] != c.Keys.Accepts(rotation.Etcd))
}

// OlderKubelet reports whether a host's kubelet has an older minor version than the bundle.
func OlderKubelet(c component.Context, h v1alpha1.Host) bool {
	current := c.Hosts[h.Name].Kubernetes.KubeletVersion
	return c.Restore == nil && current != "" &&
		semver.Compare(semver.MajorMinor(current), semver.MajorMinor(c.Bundle.Kubernetes)) < 0
}
