package inventory

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// maxRemoved is the number of removed hosts that are remembered. Their names must fit into one API object.
const maxRemoved = 10_000

// removedNames returns the names that the stored inventories have, or once had, and that current lacks. The oldest
// comes first. A host that was never reached has no credentials, and is left out.
func removedNames(hosts map[string]facts.Host, current []facts.InventoryHost) []string {
	var everListed []string
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		if stored := hosts[name].Inventory; stored != nil {
			everListed = append(everListed, stored.Removed...)
		}
	}
	stored := Merged(hosts)
	for _, name := range slices.Sorted(maps.Keys(stored)) {
		if stored[name].Machine != "" {
			everListed = append(everListed, name)
		}
	}

	skip := map[string]bool{}
	for _, h := range current {
		skip[h.Name] = true
	}
	var removed []string
	for _, name := range everListed {
		if !skip[name] {
			removed = append(removed, name)
		}
		skip[name] = true
	}
	return removed[max(0, len(removed)-maxRemoved):]
}

// Barred returns the sorted names whose kubelets must not join: those of the hosts that were removed from the cluster,
// or that this run removes. The result does not change while a run proceeds, so its first plan shows all of it.
func Barred(c *cluster.Cluster, hosts map[string]facts.Host, leavers []facts.Leaver) []string {
	leaves := map[string]bool{}
	for _, l := range leavers {
		leaves[l.Name] = true
	}

	var members []facts.InventoryHost
	for _, h := range c.Hosts {
		members = append(members, facts.InventoryHost{Name: h.Name})
	}
	for name, h := range NotInFile(c, hosts, nil /* forget */) {
		if !h.Left && !leaves[name] { // The file omits it, but nothing removes it yet.
			members = append(members, h)
		}
	}
	return slices.Sorted(slices.Values(removedNames(hosts, members)))
}
