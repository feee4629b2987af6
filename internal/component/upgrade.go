package component

import (
	"slices"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// ReplacesMember says whether the etcd member beside a healthy API server gets another version.
func (c Context) ReplacesMember(f facts.Host) bool {
	image, _ := c.Bundle.Image("etcd")
	is := f.Kubernetes.Manifests[facts.MainEtcd+".yaml"]
	return c.Restore == nil && f.Kubernetes.API && f.Kubernetes.Etcd.Quorum && is != "" && is != image.Name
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
	return c.olderKubelet(h) && c.Hosts[h.Name].Kubernetes.Kubelet && c.Cluster.Carries(h)
}

// Settled is what a host waits for before it is drained or its static Pods restart: that no API server or etcd member
// is still to be restarted in another group. Groups know nothing of each other's disruptions.
func (c Context) Settled(h v1alpha1.Host) []plan.Goal {
	list := []plan.Goal{Upgraded}
	for _, e := range c.Cluster.EtcdClusters() {
		for _, m := range e.Hosts {
			list = append(list, Member(e, m.Name))
		}
	}
	order := []string{cluster.ControlPlanes, cluster.EtcdHosts, cluster.Balancers, cluster.Workers}
	for _, group := range order[:slices.Index(order, cluster.GroupOf(h))] {
		list = append(list, PodsRestarted(group))
	}
	return list
}
