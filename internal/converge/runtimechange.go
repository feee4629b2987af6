package converge

import (
	"cmp"
	"context"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// runtimeUsers warns about Pods that depend on a container runtime that their nodes are about to replace.
func (s *Session) runtimeUsers(ctx context.Context, hosts map[string]facts.Host) []plan.Finding {
	in := component.Context{Cluster: withInternalAddresses(s.o.Cluster, hosts), Hosts: hosts}
	report, asked := kubeapi.RuntimeUsersReport{Leaves: map[string]string{}}, executor(in.Cluster, hosts)
	for _, h := range in.Cluster.Nodes() {
		if in.ChangesRuntime(h) {
			report.Leaves[h.Name] = hosts[h.Name].Kubernetes.Runtime
		}
	}
	if len(report.Leaves) == 0 || !hosts[asked].Kubernetes.API {
		return nil
	}
	report.API.Servers = in.Cluster.APIServers(asked)
	found, lost := s.collectReports(ctx, map[string][]resource.Report{asked: {report}}, previewTime)
	var users []string
	if why := cmp.Or(lost[asked], found[asked].Get(report.ID(), &users)); why != "" {
		return []plan.Finding{{Careful: true,
			Message: "cannot determine which Pods depend on the old container runtime: " + why}}
	}
	var list []plan.Finding
	for _, message := range users {
		list = append(list, plan.Finding{Careful: true, Message: message,
			Remedy: "Update these Pods first, or keep the old runtime on their hosts with hosts[].runtime.name"})
	}
	return list
}

// withRuntimesInUse returns the cluster with internal addresses filled in and each host's runtime set to the one that
// it currently uses. A host that has not been migrated yet is then not reported as unhealthy.
func withRuntimesInUse(c *cluster.Cluster, hosts map[string]facts.Host) *cluster.Cluster {
	c = withInternalAddresses(c, hosts)
	for i, h := range c.Hosts {
		c.Hosts[i].Runtime.Name = cmp.Or(hosts[h.Name].Kubernetes.Runtime, h.Runtime.Name)
	}
	return c
}
