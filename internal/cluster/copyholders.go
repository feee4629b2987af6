package cluster

import (
	"cmp"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// maxCopyHolders is the number of workers that hold copies of backups.
const maxCopyHolders = 3

// MayHoldCopies reports whether a host can be chosen to hold copies of backups.
func (c *Cluster) MayHoldCopies(h v1alpha1.Host) bool {
	return c.CopiesBackups() && slices.Contains(h.Roles, v1alpha1.Worker) &&
		!slices.Contains(h.Roles, v1alpha1.ControlPlane)
}

// CopyHolders returns the workers that hold copies of backups, sorted by name. They are in as many zones as possible.
// Apart from that, a holder keeps its task for as long as it is in the cluster file, even while it is unreachable.
func (c *Cluster) CopyHolders(hosts map[string]facts.Host) []v1alpha1.Host {
	candidates := lists.Filter(c.Hosts, c.MayHoldCopies)
	rank := c.copyHolderRanks(candidates, hosts)
	slices.SortStableFunc(candidates, func(a, b v1alpha1.Host) int { return cmp.Compare(rank[b.Name], rank[a.Name]) })

	var firstInZone, others []v1alpha1.Host
	zones := map[string]bool{}
	for _, h := range candidates {
		zone := h.Labels[v1alpha1.ZoneLabel]
		if zones[zone] || rank[h.Name] == 0 {
			others = append(others, h)
			continue
		}
		zones[zone] = true
		firstInZone = append(firstInZone, h)
	}

	holders := append(firstInZone, others...)
	holders = holders[:min(len(holders), maxCopyHolders)]
	slices.SortFunc(holders, func(a, b v1alpha1.Host) int { return cmp.Compare(a.Name, b.Name) })
	return holders
}

// copyHolderRanks returns the evidence that each candidate is a holder already, as a number. The record of a control
// plane node outweighs a worker's own claim, which is all that is left after the control plane is lost. Only a
// candidate that is unreachable and not recorded has the rank 0.
func (c *Cluster) copyHolderRanks(candidates []v1alpha1.Host, hosts map[string]facts.Host) map[string]int {
	const reachable, claimed, recorded = 1, 1, 3
	rank := map[string]int{}
	for _, plane := range c.With(v1alpha1.ControlPlane) {
		for _, name := range hosts[plane.Name].Signer.CopyHolders {
			rank[name] += recorded
		}
	}

	for _, h := range candidates {
		f, answered := hosts[h.Name]
		if answered {
			rank[h.Name] += reachable
		}
		if f.Kubernetes.BackupCopies != nil {
			rank[h.Name] += claimed
		}
	}
	return rank
}
