package assess

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Guards returns findings about changes that are unsafe or unsupported for the cluster.
func Guards(c component.Context, external etcd.External) []plan.Finding {
	every := c.AllFacts()
	var list []plan.Finding
	for _, e := range c.Cluster.EtcdClusters() {
		if c.Restore == nil || e.Events() {
			list = append(list, etcd.Guard(c.Cluster, e, every)...)
		}
	}
	return slices.Concat(list, etcd.ExternalGuard(c.Cluster, every), external.Problems(), etcd.MoveEvents(c),
		etcd.UnreachableEvents(c),
		controlplane.Guard(c.Cluster, c.Hosts), kubelet.Guard(c.Cluster, c.Hosts), extraArgs(c.Cluster),
		kubelet.GuardRoot(c.Cluster, c.Hosts), standaloneWarning(c), readableKeys(c.Cluster))
}

// standaloneWarning warns about the limits of a new cluster whose control planes have no Node objects.
func standaloneWarning(c component.Context) []plan.Finding {
	if !c.Cluster.ControlPlane.Standalone || c.Running {
		return nil
	}
	return []plan.Finding{{Severity: plan.Risky,
		Message: "control planes have no Node objects (controlPlane.standalone), so API servers cannot reach Pods " +
			"or Services: admission webhooks and aggregated APIs must run in Pods with hostNetwork: true"}}
}

// InterruptedRestore returns a blocking finding if a restore is unfinished, because some hosts may have the old etcd
// data and others the restored data.
func InterruptedRestore(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, h := range c.CoreHosts() {
		if r := hosts[h.Name].Kubernetes.Restoring; r != nil && r.Backup != "" {
			return []plan.Finding{{Severity: plan.Error, Reason: condition.RestoreUnfinished,
				Message: fmt.Sprintf("the restore from backup %s was interrupted", r.Backup),
				Remedy:  "Run \"kubewright restore\" with that backup again; it resumes where it stopped"}}
		}
	}

	for _, h := range c.CoreHosts() {
		if hosts[h.Name].Kubernetes.Restoring != nil {
			return []plan.Finding{{Severity: plan.Error, Reason: condition.RestoreUnfinished,
				Message: fmt.Sprintf("a restore was interrupted, and its record %s on %s is damaged",
					facts.RestoringFile, h.Name),
				Remedy: "Run \"kubewright restore\" again, and name the backup"}}
		}
	}
	return nil
}

// UnfinishedAdoption returns a blocking finding if an adoption is unfinished. It can be overridden, because only apply
// can replace a lost host or etcd member.
func UnfinishedAdoption(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, h := range c.CoreHosts() {
		if hosts[h.Name].Kubernetes.Adoption != "" {
			return []plan.Finding{{Severity: plan.Error, Reason: condition.AdoptionUnfinished,
				Message: "the adoption of this cluster is unfinished",
				Remedy:  "Run \"kubewright adopt\" again; it resumes where it stopped",
				Loss:    "hosts are taken over without drains, and removed hosts keep their keys and data"}}
		}
	}
	return nil
}

// NothingAdopted returns a blocking finding if a file with "adopted" would create a cluster, because validation has
// then accepted CIDRs that it refuses for a new cluster.
func NothingAdopted(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	if !c.Adopted {
		return nil
	}

	for _, h := range c.Hosts {
		f, reachable := hosts[h.Name]
		runsCluster := f.Kubernetes.Formed || f.Kubernetes.Joined
		mayRunCluster := !reachable && slices.Contains(h.Roles, v1alpha1.ControlPlane)
		if runsCluster || mayRunCluster {
			return nil
		}
	}
	return []plan.Finding{{Severity: plan.Error,
		Message: "the cluster file has adopted: true, but its hosts run no cluster",
		Remedy:  "To create a cluster, remove that line, which relaxes the checks of CIDRs"}}
}

// OutgrownPodRanges blocks new nodes of an adopted cluster if no Pod CIDR is left for them. Validation refuses too many
// nodes in other clusters. It only warns about an adopted cluster, whose network plugin may allocate addresses itself.
func OutgrownPodRanges(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	nodes := c.Nodes()
	anyJoining := slices.ContainsFunc(nodes, func(h v1alpha1.Host) bool {
		f, reachable := hosts[h.Name]
		return reachable && !f.Kubernetes.Joined
	})
	if !c.Adopted || !anyJoining {
		return nil
	}

	joinedCount := lists.Count(nodes, func(h v1alpha1.Host) bool { return hosts[h.Name].Kubernetes.Joined })
	for _, podRange := range cluster.Prefixes(c.Network.PodRanges) {
		mask := c.Network.NodeMask
		if podRange.Addr().Is6() {
			mask = c.Network.NodeMaskIPv6
		}
		bits := mask - podRange.Bits()
		if bits < 0 {
			continue
		}

		capacity := 1 << bits // the number of node CIDRs in the range
		// If more nodes than that have joined already, the plugin evidently does not use node CIDRs.
		if joinedCount <= capacity && len(nodes) > capacity {
			return []plan.Finding{{Severity: plan.Error, Reason: condition.PodCIDRFull,
				Remedy: "Remove the new nodes that do not fit from the cluster file",
				Loss:   "those nodes run no Pods, unless the network plugin allocates addresses itself",
				Message: fmt.Sprintf("the Pod CIDR %s fits %d nodes with a /%d each, and there would be %d",
					podRange, capacity, mask, len(nodes))}}
		}
	}
	return nil
}

// InterruptedRecovery returns a blocking finding if an etcd recovery can be resumed, because its member would drop all
// members that apply adds. A member that is down does not count: it may need apply to start again.
func InterruptedRecovery(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	for _, etcd := range c.EtcdClusters() {
		for _, h := range etcd.Hosts {
			if e := hosts[h.Name].Kubernetes.EtcdOf(etcd.Name); e.Forced && e.Quorum && len(e.Members) == 1 {
				return []plan.Finding{{Severity: plan.Error, Reason: condition.RestoreUnfinished,
					Message: fmt.Sprintf("the recovery of %s was interrupted: its member on %s still runs with "+
						"--force-new-cluster", etcd.Name, h.Name),
					Remedy: "Run the same \"kubewright etcd recover\" command again; it resumes where it stopped"}}
			}
		}
	}
	return nil
}
