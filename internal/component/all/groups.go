package all

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Groups returns the host groups that limit how many hosts are disrupted at once.
func Groups(c *cluster.Cluster) []plan.Group {
	members := map[string][]string{}
	rollouts := map[string]v1alpha1.Rollout{} // by group of workers
	for _, h := range c.Hosts {
		g := cluster.GroupOf(h)
		members[g] = append(members[g], h.Name)
		if cluster.RoleGroupOf(h) == cluster.Workers && len(members[g]) == 1 {
			rollouts[g] = c.RolloutOf(h)
		}
		if cluster.IsRegistry(h) && g != cluster.RegistryHosts {
			members[cluster.RegistryHosts] = append(members[cluster.RegistryHosts], h.Name)
		}
	}

	members[cluster.MainMembers] = cluster.Names(c.EtcdHosts())
	members[cluster.EventsMembers] = cluster.Names(c.EventsEtcd().Hosts)
	maps.DeleteFunc(members, func(_ string, hosts []string) bool { return len(hosts) == 0 })
	var all []plan.Group
	for _, name := range slices.Sorted(maps.Keys(members)) {
		n := len(members[name])
		g := plan.Group{Name: name, Members: members[name], AtOnce: 1, StopAfter: 1}
		if rollout, ofWorkers := rollouts[name]; ofWorkers {
			g.AtOnce = rollout.AtOnce(n)
			g.Canary = true
			g.StopAfter = max(1, n/20)
		} else {
			g.MinHealthy = min(quorum.Majority(n), n-1)
		}
		all = append(all, g)
	}
	return all
}
