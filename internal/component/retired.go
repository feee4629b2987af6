package component

import (
	"cmp"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// RetireMember returns the resource that allows the data of a host's former etcd member to be deleted. It returns nil if the
// host has no static Pod manifest for that etcd cluster, or if the member belongs to an external etcd.
func RetireMember(c Context, e cluster.EtcdCluster, host string, f facts.Host) []resource.Resource {
	if f.Kubernetes.Manifests[e.Name+".yaml"] == "" || !e.Events() && c.Cluster.Etcd.External.Wanted() {
		return nil
	}
	member := f.Kubernetes.EtcdOf(e.Name)
	r := etcdmember.Retired{DataDir: cmp.Or(member.DataDir, e.DataDir), Name: host, PeerURL: member.PeerURL,
		MemberID: member.ID}
	if e.Events() {
		r.Client, r.Dissolved = etcdmember.EventsClient, len(e.Hosts) == 0
	}
	for _, h := range e.Hosts {
		r.Servers = append(r.Servers, e.ClientURL(h))
	}
	return []resource.Resource{r}
}
