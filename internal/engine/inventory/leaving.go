package inventory

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// HostsToRemove returns the hosts that must be removed from the cluster because they are no longer in the cluster file,
// by name. It omits hosts that were already removed but not reset.
func HostsToRemove(c *cluster.Cluster, hosts map[string]facts.Host, forget []string) map[string]facts.InventoryHost {
	left := NotInFile(c, hosts, forget)
	maps.DeleteFunc(left, func(_ string, h facts.InventoryHost) bool { return h.Left })
	return left
}

// NotInFile returns the hosts that are in the stored inventory but not in the cluster file, by name. It omits hosts
// that the user asked to forget, and machines that are in the file under another name.
func NotInFile(c *cluster.Cluster, hosts map[string]facts.Host, forget []string) map[string]facts.InventoryHost {
	known := Merged(hosts)
	staying := MachinesInFile(c, hosts)
	for _, h := range c.Hosts {
		delete(known, h.Name)
	}
	maps.DeleteFunc(known, func(name string, h facts.InventoryHost) bool {
		return staying[h.Machine] != "" || slices.Contains(forget, name)
	})
	return known
}

// removalConditions returns a completion condition for every step that removes the host from the cluster. All
// conditions must hold before the host is recorded as removed. The boolean is false if no step removes the host.
func removalConditions(steps []plan.Step, host string) (done []plan.Prerequisite, known bool) {
	for _, s := range steps {
		if s.Leaves == host {
			done = append(done, plan.After(s.StepID))
			known = true
		}
	}
	return done, known
}
