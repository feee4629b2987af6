package inventory

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// removalCount holds the number of hosts being removed and the total number of hosts.
type removalCount struct{ removed, total int }

func (s *removalCount) count(leaves bool) {
	s.total++
	if leaves {
		s.removed++
	}
}

// GuardMassRemoval rejects a cluster file that removes so many hosts at once that it is probably the wrong file or
// truncated. It triggers for half of all hosts or more (at least three), and for all workers or a majority of the
// control planes (at least two). A single host can therefore always be removed, even the only worker, or the only
// control plane if another replaces it. Two of five control planes can be removed, but not two of three. Added hosts
// make no difference, because another cluster's file has hosts too.
//
// Unreachable hosts count neither as removed nor toward the total: their data is already lost, and removing them is how
// a cluster continues without them, especially after "etcd recover". Roles come from the inventory; a host that only
// changes roles is not being removed. steps holds all other steps of the plan, including those that remove hosts.
//
// The guard can be overridden because the removal itself is safe to complete: hosts are removed one at a time in the
// usual order, and other guards, which cannot be overridden, reject anything that would cost etcd its quorum.
func GuardMassRemoval(c *cluster.Cluster, hosts map[string]facts.Host, forget []string, leavers []facts.Leaver,
	steps []plan.Step) []plan.Finding {
	members := Merged(hosts)
	maps.DeleteFunc(members, func(name string, h facts.InventoryHost) bool {
		return h.Left || slices.Contains(forget, name)
	})
	isRemoved := map[string]bool{}
	unreachable := 0
	for _, l := range leavers {
		_, hasRemovalSteps := removalConditions(steps, l.Name)
		switch {
		case !hasRemovalSteps: // no step removes it, so it counts as staying
		case l.Host == nil: // unreachable
			delete(members, l.Name)
			unreachable++
		default:
			isRemoved[l.Name] = true
		}
	}

	var all, planes, workers removalCount
	for name, h := range members {
		all.count(isRemoved[name])
		if slices.Contains(h.Roles, string(v1alpha1.ControlPlane)) {
			planes.count(isRemoved[name])
		}
		if slices.Contains(h.Roles, string(v1alpha1.Worker)) {
			workers.count(isRemoved[name])
		}
	}

	mostPlanes := planes.removed >= 2 && planes.removed >= quorum.Majority(planes.total)
	allWorkers := workers.removed >= 2 && workers.removed == workers.total
	halfOfAllHosts := all.removed >= 3 && 2*all.removed >= all.total
	if !mostPlanes && !allWorkers && !halfOfAllHosts {
		return nil
	}

	finding := plan.Finding{Severity: plan.Error,
		Message: fmt.Sprintf(
			"this cluster file removes %d of %d hosts from the cluster (%d of %d control planes, %d of %d workers",
			all.removed, all.total, planes.removed, planes.total, workers.removed, workers.total),
		Remedy: "Add the hosts that should stay back to the file, or remove fewer hosts at a time; \"kubewright " +
			"recover-config --from HOST\" retrieves the last applied file",
		Reason: condition.MassRemoval,
		Loss: fmt.Sprintf(
			"the cluster's data on these hosts is deleted, and their Pods must fit on the remaining %d",
			all.total-all.removed)}
	if unreachable > 0 {
		finding.Message += fmt.Sprintf("; not counting %d unreachable", unreachable)
	}
	finding.Message += "): it is probably the wrong file, or incomplete"

	if mostPlanes && !c.Etcd.External.Wanted() {
		etcdMembers := len(c.EtcdHosts())
		finding.Loss += fmt.Sprintf("; afterwards the API tolerates the failure of %d of %d etcd members",
			quorum.Tolerance(etcdMembers), etcdMembers)
	}
	return []plan.Finding{finding}
}
