package transition

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// StopsAPIServer reports whether a reachable host runs control plane components that are to be stopped.
func StopsAPIServer(c component.Context, host string) bool {
	if i := slices.IndexFunc(c.Leaving, func(l facts.Leaver) bool { return l.Name == host }); i >= 0 {
		return c.Leaving[i].Host != nil && IsControlPlane(*c.Leaving[i].Host)
	}
	f, answered := c.Hosts[host]
	h := c.Cluster.Host(host)
	return answered && h != nil && !slices.Contains(h.Roles, v1alpha1.ControlPlane) && IsControlPlane(f)
}

// IsControlPlane reports whether a host runs control plane components, or is in the middle of stopping them. Any host
// with static Pods and the Kubernetes CA's key counts. Static Pods alone are not enough, because other hosts may run
// etcd.
func IsControlPlane(f facts.Host) bool {
	k := f.Kubernetes
	hasManifest := func(name string) bool { return k.Manifests[name+".yaml"] != "" }
	return slices.ContainsFunc(component.ControlPlanePods(), hasManifest) ||
		(len(k.Manifests) > 0 && k.CAs[pki.Kubernetes].Key)
}

// RetireMember returns the resource that allows the data of a host's former etcd member to be deleted. It returns nil
// if the host has no static Pod manifest for that etcd cluster, or if the member belongs to an external etcd.
func RetireMember(c component.Context, e cluster.EtcdCluster, host string, f facts.Host) []resource.Resource {
	hasManifest := f.Kubernetes.Manifests[e.Name+".yaml"] != ""
	isExternal := !e.Events() && c.Cluster.Etcd.External.Wanted() // only the main etcd can be external
	if !hasManifest || isExternal {
		return nil
	}

	member := f.Kubernetes.EtcdOf(e.Name)
	retired := etcdmember.Retired{DataDir: cmp.Or(member.DataDir, e.DataDir), Name: host, PeerURL: member.PeerURL,
		MemberID: member.ID}
	if e.Events() {
		retired.Client = etcdmember.EventsClient
		retired.Dissolved = len(e.Hosts) == 0 // the whole events cluster is removed, so no member is left to query
	}
	for _, h := range e.Hosts {
		retired.Servers = append(retired.Servers, e.ClientURL(h))
	}
	return []resource.Resource{retired}
}
