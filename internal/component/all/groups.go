package all

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Groups returns the host groups that limit how many hosts are disrupted at once.
func Groups(c *cluster.Cluster) []plan.Group {
	members := map[string][]string{}
	for _, h := range c.Hosts {
		g := cluster.GroupOf(h)
		members[g] = append(members[g], h.Name)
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
		switch name {
		case cluster.Workers:
			// Change a tenth of the workers at a time, the default in kOps and managed services. The first worker is
			// changed alone, as a canary.
			g.AtOnce, g.Canary, g.StopAfter = max(1, n/10), true, max(1, n/20)
		default:
			g.MinHealthy = min(quorum.Majority(n), n-1)
		}
		all = append(all, g)
	}
	return all
}
