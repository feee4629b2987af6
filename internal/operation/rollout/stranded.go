package rollout

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/leave"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// GuardAPIServers refuses a run that may cut a skipped worker off from the API. The run does not update the load
// balancer on such a worker, so at least one of the API servers in that load balancer must remain. If the inventory
// does not record a worker's API servers, any API server that the steps stop may be its last.
func GuardAPIServers(v engine.Snapshot, steps []plan.Step) []plan.Finding {
	if len(v.Skipped) == 0 {
		return nil
	}

	// The API servers in the cluster file remain. If the run stops a server, only those that already run count, because
	// an API server that is unreachable or yet to be installed cannot take over.
	stopsServer := slices.ContainsFunc(steps, func(s plan.Step) bool { return s.Name == leave.Stop })
	remaining := map[string]bool{}
	for _, h := range v.Cluster.With(v1alpha1.ControlPlane) {
		remaining[v.Cluster.APIServer(h)] = !stopsServer || component.HasAPIServer(v.Hosts[h.Name])
	}

	members := inventory.Merged(v.Hosts)
	isStranded := func(h v1alpha1.Host) bool {
		knownServers := members[h.Name].APIServers
		if len(knownServers) > 0 {
			return !slices.ContainsFunc(knownServers, func(server string) bool { return remaining[server] })
		}
		// No API server is recorded. A worker that was never reached has no load balancer to lose.
		neverReached := len(members) > 0 && members[h.Name].Machine == ""
		return stopsServer && v.Cluster.LocalBalancer(h) && !neverReached
	}
	var stranded []string
	for _, h := range v.Cluster.Hosts {
		if v.Skipped.Has(h.Name) && isStranded(h) {
			stranded = append(stranded, h.Name)
		}
	}
	if len(stranded) == 0 {
		return nil
	}

	return []plan.Finding{{Severity: plan.Error, Reason: condition.WorkerStranded,
		Message: "none of the remaining API servers is known to be in the load balancers of these skipped workers: " +
			hostrange.Format(stranded),
		Remedy: "Bring those workers back and apply without --exclude, or remove them from the cluster file",
		Loss:   `each of those workers may be unable to reach the API until you run "kubewright apply --limit HOST"`}}
}
