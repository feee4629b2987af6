package kubelet

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Guard returns a blocking finding for each node that the cluster file would turn into a host with a standalone
// kubelet. A kubelet that is disconnected from the API stops the Pods it got from there, and leaves behind a dead Node
// object and the Pods' rules and routes. The opposite change is allowed: the kubelet registers a Node, and its static
// Pods keep running. hosts holds the facts of the reachable hosts, by name.
func Guard(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	var problems []plan.Finding
	for _, h := range c.Hosts {
		if !hosts[h.Name].Kubernetes.Joined || !c.Standalone(h) {
			continue
		}

		p := plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: "the host is a node, but the cluster file would turn its kubelet into a standalone kubelet that " +
				"runs only static Pods",
			Remedy: "Add the worker role. Alternatively, remove the host from the cluster file, apply so that it " +
				"leaves gracefully, and then add it again"}
		if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			p.Message = "the host is a node, but with controlPlane.standalone control plane hosts have no Node objects"
			p.Remedy = "Remove controlPlane.standalone from the cluster file: it can be enabled only when the " +
				"cluster is created"
		}
		problems = append(problems, p)
	}
	return problems
}

// GuardRoot returns a blocking finding for each host whose kubelet would get another root directory. That kubelet would
// lose track of the volumes that are mounted in the old one.
func GuardRoot(c *cluster.Cluster, hosts map[string]facts.Host) (problems []plan.Finding) {
	for _, h := range c.Hosts {
		current := hosts[h.Name].Kubernetes.KubeletRoot
		want := c.KubeletOf(h).Root()
		if current != "" && current != want && c.HasKubelet(h) {
			problems = append(problems, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: "kubelet.rootDir cannot change from " + current + " to " + want + " on a host that has joined",
				Remedy: "Put the host in a pool whose kubelet.rootDir is " + current +
					", or remove the host from the cluster and add it again"})
		}
	}
	return problems
}
