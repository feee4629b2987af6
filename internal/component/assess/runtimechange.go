package assess

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// RuntimeUsersQuery returns the report on the Pods that depend on a container runtime that their nodes are about to
// replace, and the host to request it from. The host is empty if no node changes its runtime, or if no API server
// is ready.
func RuntimeUsersQuery(c *cluster.Cluster, hosts map[string]facts.Host) (kubenode.RuntimeUsersReport, string) {
	in := component.Context{Cluster: c, Hosts: hosts}
	report := kubenode.RuntimeUsersReport{Leaves: map[string]string{}}
	host := component.Executor(c, hosts)
	for _, h := range c.Nodes() {
		if transition.ChangesRuntime(in, h) {
			report.Leaves[h.Name] = hosts[h.Name].Kubernetes.Runtime
		}
	}

	if len(report.Leaves) == 0 || !hosts[host].Kubernetes.API {
		return report, ""
	}
	report.API.Servers = c.APIServers(host)
	return report, host
}

// RuntimeUserFindings turns the result of that report, or the reason why it failed, into warnings.
func RuntimeUserFindings(users []string, failure string) (list []plan.Finding) {
	if failure != "" {
		return []plan.Finding{{Severity: plan.Risky,
			Message: "cannot determine which Pods depend on the old container runtime: " + failure}}
	}
	for _, message := range users {
		list = append(list, plan.Finding{Severity: plan.Risky, Message: message,
			Remedy: "Update these Pods first, or keep the old runtime on their hosts with hosts[].runtime.name"})
	}
	return list
}
