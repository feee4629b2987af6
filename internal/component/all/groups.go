package all

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Groups returns the host groups that limit how many hosts are disrupted at once. Workers follow the rollout settings
// of their pool. In all other groups, one host is disrupted at a time.
func Groups(c *cluster.Cluster) []plan.Group {
	members := map[string][]string{}
	rollouts := map[string]v1alpha1.Rollout{} // by group of workers
	for _, h := range c.Hosts {
		g := cluster.GroupOf(h)
		members[g] = append(members[g], h.Name)
		firstInGroup := len(members[g]) == 1 // the workers of a group share their pool, and so their settings
		if cluster.RoleGroupOf(h) == cluster.Workers && firstInGroup {
			rollouts[g] = c.RolloutOf(h)
		}
		if cluster.IsRegistry(h) && g != cluster.RegistryHosts { // a registry with other roles is in two groups
			members[cluster.RegistryHosts] = append(members[cluster.RegistryHosts], h.Name)
		}
	}

	// The hosts of each etcd cluster form an additional group, which protects its quorum.
	members[cluster.MainMembers] = cluster.Names(c.EtcdHosts())
	members[cluster.EventsMembers] = cluster.Names(c.EventsEtcd().Hosts)
	maps.DeleteFunc(members, func(_ string, hosts []string) bool { return len(hosts) == 0 })
	var all []plan.Group
	for _, name := range slices.Sorted(maps.Keys(members)) {
		size := len(members[name])
		g := plan.Group{Name: name, Members: members[name], AtOnce: 1, StopAfter: 1}
		if rollout, isWorkerGroup := rollouts[name]; isWorkerGroup {
			g.AtOnce = rollout.AtOnce(size)
			g.Canary = true
			g.StopAfter = max(1, size/20) // stop once 5% have failed
		} else {
			// A majority must stay healthy. In a group of one or two hosts, the majority is all of them, so require one
			// host less, or the group could never be changed.
			g.MinHealthy = min(quorum.Majority(size), size-1)
		}
		all = append(all, g)
	}
	return all
}
