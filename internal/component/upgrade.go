package component

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// APIVersion returns the Kubernetes version in a host's API server manifest, such as "v1.37.1", or "" if there is no
// manifest.
func APIVersion(f facts.Host) string {
	_, tag, _ := strings.Cut(path.Base(f.Kubernetes.Manifests["kube-apiserver.yaml"]), ":")
	return tag
}

// ControlPlaneBundle returns the bundle that provides the control plane binaries.
func ControlPlaneBundle(c Context) *bundle.Bundle { return cmp.Or(c.Ahead, c.Bundle) }

// EmulatedVersion returns the minor version that the control plane binaries must emulate, such as "1.36", or "" if they run as
// their own version.
func EmulatedVersion(c Context) string {
	if c.Ahead == nil {
		return ""
	}
	return strings.TrimPrefix(semver.MajorMinor(c.Bundle.Kubernetes), "v")
}

// ReplacesAPIServer reports whether a host's API server runs or emulates a version other than the desired one.
func ReplacesAPIServer(c Context, f facts.Host) bool {
	is := APIVersion(f)
	own := c.Cluster.Cluster.APIServer.ExtraArgs["emulated-version"] != "" // the user sets the emulated version
	return is != "" && (is != ControlPlaneBundle(c).Kubernetes || !own &&
		f.Kubernetes.Settings[facts.Emulated] != EmulatedVersion(c))
}

// Upgrades reports whether any API server of a running cluster runs or emulates a version other than the desired one.
func Upgrades(c Context) bool {
	return c.Running && slices.ContainsFunc(c.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
		return ReplacesAPIServer(c, c.Hosts[h.Name])
	})
}

// Outdated reports whether a joined node's kubelet is to be upgraded to a newer minor version.
func Outdated(c Context, h v1alpha1.Host) bool {
	return OlderKubelet(c, h) && c.Hosts[h.Name].Kubernetes.Joined && c.Cluster.IsNode(h)
}

// Drains reports whether a host's node is drained for a minor upgrade, a runtime change or stale kubelet checkpoints.
// The node is not drained if its Pods could not move to another node, or if its static Pods cannot be updated until the
// kubelet has restarted.
func Drains(c Context, h v1alpha1.Host) bool {
	takes := func(other v1alpha1.Host) bool { // whether Pods on h tolerate the other node's taints
		return other.Name != h.Name && !slices.ContainsFunc(cluster.TaintsOf(other), func(t v1alpha1.Taint) bool {
			return t.Effect != v1alpha1.PreferNoSchedule && !slices.Contains(cluster.TaintsOf(h), t)
		})
	}
	staticPods := len(c.Hosts[h.Name].Kubernetes.Manifests) > 0 || c.Cluster.RunsStaticPods(h)
	changes := ChangesRuntimeLast(c, h) && c.Hosts[h.Name].Kubernetes.Joined && c.Cluster.IsNode(h)
	return (Outdated(c, h) || changes || DropsCheckpointsLast(c, h)) && (!staticPods || ManagesPods(c, h)) &&
		slices.ContainsFunc(c.Cluster.Nodes(), takes)
}

// ReplacesMember reports whether the etcd member on a host with a healthy API server gets a new version or new CAs.
func ReplacesMember(c Context, f facts.Host) bool {
	image, _ := c.Bundle.Image("etcd")
	is := f.Kubernetes.Manifests[facts.MainEtcd+".yaml"]
	return c.Restore == nil && f.Kubernetes.API && f.Kubernetes.Etcd.Quorum && is != "" &&
		(is != image.Name || f.Kubernetes.Settings[facts.EtcdKeys] != c.Keys.Accepts(rotation.Etcd))
}

// OlderKubelet reports whether a host's kubelet has an older minor version than the bundle.
func OlderKubelet(c Context, h v1alpha1.Host) bool {
	is := c.Hosts[h.Name].Kubernetes.KubeletVersion
	return c.Restore == nil && is != "" &&
		semver.Compare(semver.MajorMinor(is), semver.MajorMinor(c.Bundle.Kubernetes)) < 0
}

// RestartsPods reports whether a host's new kubelet will restart its control plane and etcd Pods. A kubelet derives a
// static Pod's UID from its own Go type for Pods, so a kubelet of another minor version treats the running Pods as
// orphans.
func RestartsPods(c Context, h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return OlderKubelet(c, h) && k.Kubelet && len(k.Manifests) > 0 && c.Cluster.RunsStaticPods(h)
}

// Settled returns the goals that a host waits for before it is drained or its static Pods restart. They ensure that no
// API server or etcd member in another disruption group is still to be restarted, because each group limits only the
// disruptions of its own hosts.
func Settled(c Context, h v1alpha1.Host) []plan.Goal {
	list, carriers := []plan.Goal{Upgraded, RuntimesProven, Writable}, c.Cluster.With(v1alpha1.ControlPlane)
	for _, e := range c.Cluster.EtcdClusters() {
		for _, m := range e.Hosts {
			list = append(list, Member(e, m.Name))
		}
		carriers = slices.Concat(carriers, e.Hosts)
	}
	order := []string{cluster.ControlPlanes, cluster.EtcdHosts, cluster.Balancers, cluster.Workers}
	earlier := order[:slices.Index(order, cluster.GroupOf(h))]
	for _, m := range carriers {
		if g := PodsRestarted(m.Name); slices.Contains(earlier, cluster.GroupOf(m)) && !slices.Contains(list, g) {
			list = append(list, g)
		}
	}
	return list
}
