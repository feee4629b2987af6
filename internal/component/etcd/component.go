package etcd

import (
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Component returns the component for the main etcd and the events etcd.
func Component() component.Component {
	return component.Component{
		Name:  "etcd",
		Steps: Steps,
		Ports: ports,
		Images: component.On(func(c *cluster.Cluster, h v1alpha1.Host) bool {
			return c.HasAnyMember(h) || slices.Contains(h.Roles, v1alpha1.Etcd)
		}, "etcd"),
		Reports:   reports,
		Withholds: withholds,
		Outages:   hostOutages,
	}
}

// ExternalComponent returns the component that connects the control plane to an external etcd in the observed state.
func ExternalComponent(observed External) component.Component {
	return component.Component{Name: "external etcd", Steps: observed.Steps}
}

// withholds keeps an unreachable member from lowering the quorum that other steps wait for.
func withholds(in component.Context, h v1alpha1.Host) []plan.Goal {
	return lists.Map(clustersOn(in.Cluster, h), func(e cluster.EtcdCluster) plan.Goal { return component.Quorum(e) })
}

// ports returns the ports of the members that h should run and of those it currently runs. The current ports must stay
// open, or the members lose contact and etcd loses quorum.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	var list []component.Port
	for _, e := range clustersOn(in.Cluster, h) {
		list = append(list, memberPorts(e.ClientPort, e.PeerPort, "etcd")...)
		list = append(list, component.Metrics(e.MetricsPort, "etcd", in.Cluster.Etcd.MetricsAddress))
	}
	for _, name := range []string{facts.MainEtcd, facts.EventsEtcd} {
		current := in.Hosts[h.Name].Kubernetes.EtcdOf(name)
		list = append(list, memberPorts(firstPort(current.ClientURL), firstPort(current.PeerURL), "")...)
	}
	return list
}

// clustersOn returns the etcd clusters that should have a member on h.
func clustersOn(c *cluster.Cluster, h v1alpha1.Host) []cluster.EtcdCluster {
	if !c.HasAnyMember(h) {
		return nil // fast path for most hosts, which avoids a scan of all other hosts
	}
	return slices.DeleteFunc(c.EtcdClusters(), func(e cluster.EtcdCluster) bool { return !e.HasHost(h.Name) })
}

// memberPorts returns the client and peer ports, as a single range if they are adjacent. A port of 0 is unknown and is
// omitted.
func memberPorts(client, peer int, process string) []component.Port {
	if peer == client+1 {
		return []component.Port{{Protocol: "tcp", Number: client, Last: peer, Process: process, Open: true}}
	}
	return slices.DeleteFunc([]component.Port{component.TCP(client, process), component.TCP(peer, process)},
		func(p component.Port) bool { return p.Number == 0 })
}

// firstPort returns the port of the first URL in a comma-separated list, or 0 if it has none.
func firstPort(urls string) int {
	first, _, _ := strings.Cut(urls, ",")
	port, _ := strconv.Atoi(portOf(first)) // 0 if the URL has no port
	return port
}

func reports(c *cluster.Cluster, h v1alpha1.Host) []resource.Report {
	list := lists.Map(clustersOn(c, h), func(e cluster.EtcdCluster) resource.Report { return Report(e, h) })
	if c.Etcd.External.Wanted() && slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		list = append(list, ExternalReport(c))
	}
	return list
}
