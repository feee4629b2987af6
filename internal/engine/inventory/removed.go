package inventory

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// maxRemoved is the number of removed hosts that are remembered. Their names must fit into one API object.
const maxRemoved = 10_000

// RemovedNames returns the names that an inventory has, or once had, and that current lacks. The oldest comes first. It
// reads the inventories on the hosts, and that of a backup that is being restored, which new hosts know nothing of.
func RemovedNames(hosts map[string]facts.Host, inBackup facts.Inventory, current []facts.InventoryHost) []string {
	everListed := namesWithCredentials(inBackup)
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		if stored := hosts[name].Inventory; stored != nil {
			everListed = append(everListed, namesWithCredentials(*stored)...)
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

// namesWithCredentials returns the former and current hosts of an inventory, except those that were never reached.
func namesWithCredentials(i facts.Inventory) []string {
	names := slices.Clone(i.Removed)
	for _, h := range i.Hosts {
		if h.Machine != "" {
			names = append(names, h.Name)
		}
	}
	return names
}

// Barred returns the sorted names whose kubelets must not join: those of the hosts that were removed from the cluster,
// or that this run removes. The result does not change while a run proceeds, so its first plan shows all of it.
func Barred(c *cluster.Cluster, hosts map[string]facts.Host, inBackup facts.Inventory,
	leavers []facts.Leaver) []string {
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
	return slices.Sorted(slices.Values(RemovedNames(hosts, inBackup, members)))
}
