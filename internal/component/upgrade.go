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
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/rotation"
)

// APIVersion is the version of Kubernetes of which the API server of a host is to be by now: "v1.37.1"; empty if it has
// none.
func APIVersion(f facts.Host) string {
	_, tag, _ := strings.Cut(path.Base(f.Kubernetes.Manifests["kube-apiserver.yaml"]), ":")
	return tag
}

// ControlPlanes is the bundle that the binaries of control planes come from.
func (c Context) ControlPlanes() *bundle.Bundle { return cmp.Or(c.Ahead, c.Bundle) }

// Emulated is the minor version as which they are to behave ("1.36"), where that is not their own.
func (c Context) Emulated() string {
	if c.Ahead == nil {
		return ""
	}
	return strings.TrimPrefix(semver.MajorMinor(c.Bundle.Kubernetes), "v")
}

// ReplacesAPIServer says whether the API server of a host is of another version than it is to be, or behaves as one.
func (c Context) ReplacesAPIServer(f facts.Host) bool {
	is := APIVersion(f)
	own := c.Cluster.Cluster.APIServer.ExtraArgs["emulated-version"] != "" // the cluster file says it
	return is != "" && (is != c.ControlPlanes().Kubernetes || !own &&
		f.Kubernetes.Settings[facts.Emulated] != c.Emulated())
}

// Upgrades says whether that is so of any in a running cluster.
func (c Context) Upgrades() bool {
	return c.Running && slices.ContainsFunc(c.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
		return c.ReplacesAPIServer(c.Hosts[h.Name])
	})
}

// Outdated says whether the kubelet of a node is to be of a newer minor version.
func (c Context) Outdated(h v1alpha1.Host) bool {
	return c.olderKubelet(h) && c.Hosts[h.Name].Kubernetes.Joined && c.Cluster.IsNode(h)
}

// Drains says whether the node of a host is drained for that, for another runtime, or for stale checkpoints. It is not
// where Pods could go to no other node, or where static Pods have to wait for the kubelet.
func (c Context) Drains(h v1alpha1.Host) bool {
	takes := func(other v1alpha1.Host) bool { // what runs on h tolerates the taints of that
		return other.Name != h.Name && !slices.ContainsFunc(cluster.TaintsOf(other), func(t v1alpha1.Taint) bool {
			return t.Effect != v1alpha1.PreferNoSchedule && !slices.Contains(cluster.TaintsOf(h), t)
		})
	}
	staticPods := len(c.Hosts[h.Name].Kubernetes.Manifests) > 0 || c.Cluster.Carries(h)
	changes := c.ChangesRuntimeLast(h) && c.Hosts[h.Name].Kubernetes.Joined && c.Cluster.IsNode(h)
	return (c.Outdated(h) || changes || c.DropsCheckpointsLast(h)) && (!staticPods || c.ManagesPods(h)) &&
		slices.ContainsFunc(c.Cluster.Nodes(), takes)
}

// ReplacesMember says whether the etcd member beside a healthy API server gets another version, or other CAs.
func (c Context) ReplacesMember(f facts.Host) bool {
	image, _ := c.Bundle.Image("etcd")
	is := f.Kubernetes.Manifests[facts.MainEtcd+".yaml"]
	return c.Restore == nil && f.Kubernetes.API && f.Kubernetes.Etcd.Quorum && is != "" &&
		(is != image.Name || f.Kubernetes.Settings[facts.EtcdKeys] != c.Keys.Accepts(rotation.Etcd))
}

// olderKubelet says whether the kubelet of a host is to be of a newer minor version.
func (c Context) olderKubelet(h v1alpha1.Host) bool {
	is := c.Hosts[h.Name].Kubernetes.KubeletVersion
	return c.Restore == nil && is != "" &&
		semver.Compare(semver.MajorMinor(is), semver.MajorMinor(c.Bundle.Kubernetes)) < 0
}

// RestartsPods says whether the new kubelet of a host restarts its control plane and etcd members. A kubelet derives a
// static Pod's UID from its own Go type for Pods, so one of another minor version takes running Pods for orphans.
func (c Context) RestartsPods(h v1alpha1.Host) bool {
	k := c.Hosts[h.Name].Kubernetes
	return c.olderKubelet(h) && k.Kubelet && len(k.Manifests) > 0 && c.Cluster.Carries(h)
}

// Settled is what a host waits for before it is drained or its static Pods restart: that no API server or etcd member
// is still to be restarted in another group. Groups know nothing of each other's disruptions.
func (c Context) Settled(h v1alpha1.Host) []plan.Goal {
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
