package inventory

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// MachineIDs compares the machine IDs that hosts report with the inventory. This matters because a host that reports
// another host's ID is treated as that host under a new name, so the original is no longer removed or reset. Machine
// IDs are not secret: every Node object shows one.
type MachineIDs struct {
	cluster *cluster.Cluster
	hosts   map[string]facts.Host
	known   map[string]facts.InventoryHost // inventory entries, by host name
	owners  map[string][]string            // names in the inventory, by machine ID
}

// NewMachineIDs indexes the inventory that the hosts store.
func NewMachineIDs(c *cluster.Cluster, hosts map[string]facts.Host) MachineIDs {
	m := MachineIDs{cluster: c, hosts: hosts, known: Merged(hosts), owners: map[string][]string{}}
	for name, h := range m.known {
		if h.Machine != "" {
			m.owners[h.Machine] = append(m.owners[h.Machine], name)
		}
	}
	for _, names := range m.owners {
		slices.Sort(names)
	}
	return m
}

// effectiveID returns the machine ID of a host in the cluster file. It is the reported ID, or the one in the inventory
// if the host is unreachable, reports none, or reports a disputed ID.
func (m MachineIDs) effectiveID(h v1alpha1.Host) string {
	reported := m.hosts[h.Name].Identity.Machine
	if _, disputed := m.disputed(h); reported == "" || disputed {
		return m.known[h.Name].Machine
	}
	return reported
}

// disputed reports whether worker h claims a machine ID that the inventory records for another host, and returns that
// host as the owner. A renamed machine is no dispute. Either h has the owner's address, or the owner is a worker whose
// name and address have changed together.
func (m MachineIDs) disputed(h v1alpha1.Host) (owner facts.InventoryHost, disputed bool) {
	reportedID := m.hosts[h.Name].Identity.Machine
	record := m.known[h.Name]
	// There is no dispute if the ID is the host's own or is not in the inventory, or if the host runs static Pods.
	if record.Machine == reportedID || len(m.owners[reportedID]) == 0 || m.cluster.RunsStaticPods(h) {
		return owner, false
	}

	for _, name := range m.owners[reportedID] {
		if m.known[name].Address == h.Address { // renamed at the same address
			return owner, false
		}
	}

	owner = m.known[m.owners[reportedID][0]]
	// h has another address than the owner. It can be the owner, renamed and moved, only if the owner ran no control
	// plane or etcd, h is not known as another machine, and the cluster file no longer has the owner where it was.
	ownerInFile := m.cluster.Host(owner.Name)
	recordedWithOtherID := record.Machine != "" && record.Address == h.Address
	ownerKeepsAddress := ownerInFile != nil && ownerInFile.Address == owner.Address
	return owner, HadCoreRole(owner) || recordedWithOtherID || ownerKeepsAddress
}

// Conflicts blocks the plan if a worker claims the machine ID of a host that was removed from the cluster file. If the
// machine really moved, removing the old host and adding the new one at the same time would break its node.
func (m MachineIDs) Conflicts(forget []string) []plan.Finding {
	var list []plan.Finding
	for _, h := range m.cluster.Hosts {
		owner, disputed := m.disputed(h)
		if !disputed || m.cluster.Host(owner.Name) != nil || slices.Contains(forget, owner.Name) {
			continue
		}
		list = append(list, plan.Finding{Severity: plan.Error,
			Message: fmt.Sprintf("%s at %s reports the machine ID of %s, which was at %s and is no longer in the "+
				"cluster file",
				h.Name, h.Address, owner.Name, owner.Address),
			Remedy: fmt.Sprintf("If %s is a clone, give it its own ID: %s. If it is the same machine, first apply a "+
				"cluster file that has %s at the new address, then rename it", h.Name, facts.NewMachineID, owner.Name)})
	}
	return list
}

// MachinesInFile returns the names of the hosts in the cluster file by machine ID.
func MachinesInFile(c *cluster.Cluster, hosts map[string]facts.Host) map[string]string {
	ids := NewMachineIDs(c, hosts)
	names := map[string]string{}
	for _, h := range c.Hosts {
		if machine := ids.effectiveID(h); machine != "" {
			names[machine] = h.Name
		}
	}
	return names
}
