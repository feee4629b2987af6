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
	known := machines.known
	all := map[string]facts.InventoryHost{}
	for _, h := range c.Hosts {
		f, answered := hosts[h.Name]
		machine := machines.effectiveID(h)
		if !answered || machine == "" || known[h.Name].Machine == machine {
			continue
		}

		for _, name := range slices.Sorted(maps.Keys(known)) {
			was := known[name]
			// A clone has the same machine ID, but a different address and no cluster yet.
			same := was.Machine == machine && (was.Address == h.Address || f.Identity.Cluster != "")
			stays := c.Host(name)
			if !same || slices.Contains(forget, name) || (stays != nil && stays.Address == was.Address) {
				continue
			}
			was.Left = false // the machine was removed earlier but is in the cluster file again
			all[h.Name] = was
			break
		}
	}
	return all
}

// WithoutRenamed returns the cluster without the machines that must first be removed under their old names. It also
// returns findings that prevent a rename; any such finding blocks the whole plan.
func WithoutRenamed(c *cluster.Cluster, renamed map[string]facts.InventoryHost) (*cluster.Cluster, []plan.Finding) {
	spec := *c.Cluster
	spec.Hosts = slices.DeleteFunc(slices.Clone(spec.Hosts), func(h v1alpha1.Host) bool {
		_, leaves := renamed[h.Name]
		return leaves
	})

	rest := *c
	rest.Cluster = &spec
	var problems []plan.Finding
	refuse := func(name, why, remedy string) {
		message := fmt.Sprintf("cannot rename %s to %s: %s", renamed[name].Name, name, why)
		problems = append(problems, plan.Finding{Blocks: true, Message: message, Remedy: remedy})
	}

	for _, name := range slices.Sorted(maps.Keys(renamed)) {
		was := renamed[name].Name
		if c.Host(was) != nil {
			refuse(name, "another host in the cluster file uses the old name",
				"Give one of the two hosts a name that was never used and apply; then give it its final name and "+
					"apply again")
			continue
		}

		for _, role := range c.Host(name).Roles {
			if role != v1alpha1.Worker && len(rest.With(role)) == 0 {
				refuse(name, fmt.Sprintf("a renamed host leaves the cluster and rejoins, and no other host would "+
					"have the role %s in the meantime", role),
					fmt.Sprintf("Change the name back to %s; or add another host with that role, apply, and then "+
						"rename this one",
						was))
				break
			}
		}

		if len(c.EventsEtcd().Hosts) > 0 && len(rest.EventsEtcd().Hosts) == 0 {
			refuse(name, "it runs the only member of the etcd for events",
				fmt.Sprintf("Change the name back to %s; or add a member on "+
					"another host (etcd.events.hosts), apply, and then rename this one", was))
		}
	}
	return &rest, problems
}
