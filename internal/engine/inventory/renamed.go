package inventory

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// RenamedHosts returns the machines whose name in the cluster file differs from their name in the inventory, keyed by
// the new name. A node cannot be renamed in place, because its name is in its certificates, Pods and volumes, and in
// etcd's member list. The machine is therefore removed under its old name, like any host that is dropped from the file,
// and joins again as a new host.
func RenamedHosts(c *cluster.Cluster, hosts map[string]facts.Host, forget []string) map[string]facts.InventoryHost {
	machines := NewMachineIDs(c, hosts)
	inventory := machines.known
	renamed := map[string]facts.InventoryHost{}
	for _, h := range c.Hosts {
		f, reachable := hosts[h.Name]
		machineID := machines.effectiveID(h)
		if !reachable || machineID == "" || inventory[h.Name].Machine == machineID {
			continue
		}

		for _, oldName := range slices.Sorted(maps.Keys(inventory)) {
			record := inventory[oldName]
			// A clone has the same machine ID, but a different address and no cluster yet.
			sameMachine := record.Machine == machineID && (record.Address == h.Address || f.Identity.Cluster != "")
			oldNameInFile := c.Host(oldName)
			oldEntryStays := oldNameInFile != nil && oldNameInFile.Address == record.Address
			if !sameMachine || slices.Contains(forget, oldName) || oldEntryStays {
				continue
			}
			record.Left = false // the machine was removed earlier but is in the cluster file again
			renamed[h.Name] = record
			break
		}
	}
	return renamed
}

// WithoutRenamed returns the cluster without the machines that must first be removed under their old names. It also
// returns findings that prevent a rename; any such finding blocks the whole plan.
func WithoutRenamed(c *cluster.Cluster, renamed map[string]facts.InventoryHost) (*cluster.Cluster, []plan.Finding) {
	spec := *c.Cluster
	spec.Hosts = slices.DeleteFunc(slices.Clone(spec.Hosts), func(h v1alpha1.Host) bool {
		_, isRenamed := renamed[h.Name]
		return isRenamed
	})

	remaining := *c
	remaining.Cluster = &spec
	var problems []plan.Finding
	refuse := func(newName, why, remedy string) {
		message := fmt.Sprintf("cannot rename %s to %s: %s", renamed[newName].Name, newName, why)
		problems = append(problems, plan.Finding{Severity: plan.Error, Message: message, Remedy: remedy})
	}

	for _, newName := range slices.Sorted(maps.Keys(renamed)) {
		oldName := renamed[newName].Name
		if c.Host(oldName) != nil {
			refuse(newName, "another host in the cluster file uses the old name",
				"Give one of the two hosts a name that was never used and apply; then give it its final name and "+
					"apply again")
			continue
		}

		for _, role := range c.Host(newName).Roles {
			if role != v1alpha1.Worker && len(remaining.With(role)) == 0 {
				refuse(newName, fmt.Sprintf("a renamed host leaves the cluster and rejoins, and no other host would "+
					"have the role %s in the meantime", role),
					fmt.Sprintf("Change the name back to %s; or add another host with that role, apply, and then "+
						"rename this one",
						oldName))
				break
			}
		}

		if len(c.EventsEtcd().Hosts) > 0 && len(remaining.EventsEtcd().Hosts) == 0 {
			refuse(newName, "it runs the only member of the etcd for events",
				fmt.Sprintf("Change the name back to %s; or add a member on "+
					"another host (etcd.events.hosts), apply, and then rename this one", oldName))
		}
	}
	return &remaining, problems
}
