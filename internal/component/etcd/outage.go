package etcd

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// outages describes a restart of the member on a host. Members may be added and removed in the same run, so quorum is
// counted over all current and future voters: the members in the cluster file and the other voters that etcd lists. A
// learner fails its probe, so only voters count as healthy.
func (in Input) outages(host string) []plan.Outage {
	asker, listed := changeHost(MembershipInput{Cluster: in.Cluster, Etcd: in.Etcd, Hosts: in.Hosts})
	outages := outageAmong(in.Etcd, instances(in.Etcd, asker, listed), host)
	outages[0].ForeignLock = in.kuredLock(host)
	return outages
}

// kuredLock returns kured's lock as read by a host with a working API server, preferably the given one. Without such a
// host, there is no lock to wait for.
func (in Input) kuredLock(host string) plan.ForeignLock {
	if !in.HonorsForeignLocks() {
		return plan.ForeignLock{}
	}
	if in.Hosts[host].Kubernetes.API {
		return component.KuredLock(in.Cluster, host)
	}
	for _, h := range in.Cluster.With(v1alpha1.ControlPlane) {
		if in.Hosts[h.Name].Kubernetes.API {
			return component.KuredLock(in.Cluster, h.Name)
		}
	}
	return plan.ForeignLock{}
}

// hostOutages describes a stop of all members on a host.
func hostOutages(c component.Context, h v1alpha1.Host) (outages []plan.Outage) {
	for _, e := range clustersOn(c.Cluster, h) {
		outages = append(outages, Input{Context: c, Etcd: e}.outages(h.Name)...)
	}
	return outages
}

// Followers returns the resources that transfer leadership away from the members on a host.
func Followers(c *cluster.Cluster, h v1alpha1.Host) (list []resource.Resource) {
	for _, e := range clustersOn(c, h) {
		list = append(list, etcdmember.Follower{URL: e.LocalURL(h), Client: client(e)})
	}
	return list
}

// moveOutages describes a change of a member's peer URL. Membership changes run in sequence, so the voters at that
// point are known exactly.
func (m *membership) moveOutages(host string) []plan.Outage {
	voting := m.Etcd
	voting.Hosts = slices.DeleteFunc(slices.Clone(voting.Hosts), func(h v1alpha1.Host) bool {
		member, listed := m.listedMember(h)
		return !listed || member.Learner
	})
	return outageAmong(m.Etcd, instances(voting, m.changeHost, m.listed), host)
}

// outageAmong describes the outage of the member on host, and how many of the others must be healthy meanwhile.
func outageAmong(e cluster.EtcdCluster, all []plan.Instance, host string) []plan.Outage {
	o := plan.Outage{Service: e.Name}
	for _, i := range all {
		if i.Name == host {
			o.Instance = i
		} else {
			o.Others = append(o.Others, i)
		}
	}
	// With one or two members, no restart keeps a quorum.
	o.Needed = min(quorum.Majority(len(all)), len(o.Others))
	return []plan.Outage{o}
}

// instances returns the members on the hosts of e, followed by the other listed voters, which are probed from the host
// named by asker.
func instances(e cluster.EtcdCluster, asker string, listed []facts.EtcdMember) []plan.Instance {
	var all []plan.Instance
	for _, h := range e.Hosts {
		all = append(all, plan.Instance{Name: h.Name, Host: h.Name, Probe: readyProbe(e, h)})
	}
	for _, m := range listed {
		if !m.Learner && !inFile(e, m) {
			all = append(all, plan.Instance{Name: cmp.Or(m.Name, m.ID), Host: asker,
				Probe: etcdmember.Healthy{URLs: m.ClientURLs, Client: client(e)}})
		}
	}
	return all
}

func inFile(e cluster.EtcdCluster, m facts.EtcdMember) bool {
	return slices.ContainsFunc(e.Hosts, func(h v1alpha1.Host) bool {
		return m.Name == h.Name || slices.Contains(m.PeerURLs, e.PeerURL(h))
	})
}
