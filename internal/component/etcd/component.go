package etcd

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Component is etcd, and the etcd for events.
func Component() component.Component {
	return component.Component{
		Steps: Steps,
		Ports: ports,
		Images: component.On(func(c *cluster.Cluster, h v1alpha1.Host) bool {
			return c.HasAnyMember(h) || slices.Contains(h.Roles, v1alpha1.Etcd)
		}, "etcd"),
		Reports:   reports,
		Withholds: withholds,
	}
}

// withholds keeps an unreachable member from lowering the quorum that other steps wait for.
func withholds(in component.Context, h v1alpha1.Host) []plan.Goal {
	var goals []plan.Goal
	for _, e := range clustersOn(in.Cluster, h) {
		goals = append(goals, component.Quorum(e))
	}
	return goals
}

// ports are those of the members that a host is to have, and of those that it still has: members that lose each other
// lose the quorum.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	var list []component.Port
	for _, e := range clustersOn(in.Cluster, h) {
		list = append(list, memberPorts(e.ClientPort, e.PeerPort, "etcd")...)
		list = append(list, component.LocalTCP(e.MetricsPort, "etcd"))
	}
	for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
		is := in.Hosts[h.Name].Kubernetes.EtcdOf(name)
		list = append(list, memberPorts(firstPort(is.ClientURL), firstPort(is.PeerURL), "")...)
	}
	return list
}

// clustersOn are the etcd clusters that are to have a member on a host.
func clustersOn(c *cluster.Cluster, h v1alpha1.Host) []cluster.EtcdCluster {
	if !c.HasAnyMember(h) {
		return nil // most hosts: this spares each a pass over all others
	}
	return slices.DeleteFunc(c.EtcdClusters(), func(e cluster.EtcdCluster) bool { return !e.Carries(h.Name) })
}

// memberPorts are one firewall rule if they are adjacent. A port that is 0 is unknown.
func memberPorts(client, peer int, process string) []component.Port {
	if peer == client+1 {
		return []component.Port{{Protocol: "tcp", Number: client, Last: peer, Process: process, Open: true}}
	}
	return slices.DeleteFunc([]component.Port{component.TCP(client, process), component.TCP(peer, process)},
		func(p component.Port) bool { return p.Number == 0 })
}

// firstPort is the port of the first of some URLs, with commas between; 0 if there is none.
func firstPort(urls string) int {
	first, _, _ := strings.Cut(urls, ",")
	u, err := url.Parse(first)
	if err != nil {
		return 0
	}
	port, _ := strconv.Atoi(u.Port()) // of no number, there is none
	return port
}

func reports(c *cluster.Cluster, h v1alpha1.Host) []resource.Report {
	var list []resource.Report
	for _, e := range clustersOn(c, h) {
		list = append(list, Report(e, h))
	}
	if c.Etcd.External.Wanted() && slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		list = append(list, ExternalReport(c))
	}
	return list
}
