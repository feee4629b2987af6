package converge

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// hostsToRemove returns the hosts that must be removed from the cluster because they are no longer in the cluster file,
// by name. It omits hosts that were already removed but not reset.
func hostsToRemove(c *cluster.Cluster, hosts map[string]facts.Host, forget []string) map[string]facts.InventoryHost {
	left := notInFile(c, hosts, forget)
	maps.DeleteFunc(left, func(_ string, h facts.InventoryHost) bool { return h.Left })
	return left
}

// notInFile returns the hosts that are in the stored inventory but not in the cluster file, by name. It omits hosts
// that the user asked to forget, and machines that are in the file under another name.
func notInFile(c *cluster.Cluster, hosts map[string]facts.Host, forget []string) map[string]facts.InventoryHost {
	known, staying := mergedInventory(hosts), machinesInFile(c, hosts)
	for _, h := range c.Hosts {
		delete(known, h.Name)
	}
	maps.DeleteFunc(known, func(name string, h facts.InventoryHost) bool {
		return staying[h.Machine] != "" || slices.Contains(forget, name)
	})
	return known
}

// mergedInventory merges the host lists (inventories) stored on the hosts into one map by host name. Session.Facts has
// already removed the untrusted inventories.
func mergedInventory(hosts map[string]facts.Host) map[string]facts.InventoryHost {
	known := map[string]facts.InventoryHost{}
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		if hosts[name].Inventory == nil {
			continue
		}
		for _, h := range hosts[name].Inventory.Hosts {
			if old, ok := known[h.Name]; !ok || old.Machine == "" || old.Left && !h.Left {
				known[h.Name] = h
			}
		}
	}
	return known
}

// hostFromInventory returns the connection settings of a host in the inventory.
func hostFromInventory(h facts.InventoryHost) v1alpha1.Host {
	return v1alpha1.Host{Name: h.Name, Address: h.Address, SSH: v1alpha1.SSH{Port: h.Port, User: h.User,
		Bastion: h.Bastion, Key: h.Key}}
}

// connectFormer connects to the hosts that an operation needs although they are no longer in the cluster file, and
// disconnects from the other such hosts.
func (s *Session) connectFormer(ctx context.Context, needs Needs) error {
	hosts, _ := s.fileHosts()
	left := map[string]facts.InventoryHost{}
	if needs.Leaving {
		left = hostsToRemove(s.o.Cluster, hosts, needs.Forget)
	}
	for _, was := range s.renamed {
		// A machine has only one name at a time, even if the inventories record several.
		maps.DeleteFunc(left, func(_ string, h facts.InventoryHost) bool { return h.Machine == was.Machine })
		left[was.Name] = was
	}
	former := maps.Clone(left)
	if len(needs.Former) > 0 {
		known := notInFile(s.o.Cluster, hosts, needs.Forget)
		for _, name := range needs.Former {
			if h, ok := known[name]; ok {
				former[name] = h
			}
		}
	}
	for name := range s.former {
		if _, still := former[name]; !still {
			s.fleet.remove(name)
		}
	}
	s.left, s.former = left, former
	var targets []v1alpha1.Host
	for _, h := range former {
		targets = append(targets, hostFromInventory(h))
	}
	return s.fleet.add(ctx, targets)
}

// fileHosts returns the facts of the reachable hosts in the cluster file, and the reason why each of the others is
// unreachable.
func (s *Session) fileHosts() (hosts map[string]facts.Host, missing map[string]string) {
	hosts, missing = s.Facts()
	of := func(name string) bool { return s.o.Cluster.Host(name) == nil }
	maps.DeleteFunc(hosts, func(name string, _ facts.Host) bool { return of(name) })
	maps.DeleteFunc(missing, func(name, _ string) bool { return of(name) })
	return hosts, missing
}

// leavers returns the hosts that were removed from the cluster file. A host counts as unreachable if its address now
// leads to a different machine or cluster.
func (s *Session) leavers(id string) []facts.Leaver {
	hosts, missing := s.Facts()
	var list []facts.Leaver
	called := map[string]string{}
	for name, was := range s.renamed {
		called[was.Name] = name
	}
	if len(s.left) == 0 {
		return nil
	}
	staying := machinesInFile(s.o.Cluster, hosts)
	for _, name := range slices.Sorted(maps.Keys(s.left)) {
		l := facts.Leaver{InventoryHost: s.left[name], Renamed: called[name]}
		f, answered := hosts[name]
		switch {
		case !answered:
			l.Unreachable = missing[name]
		case l.Machine != "" && f.Identity.Machine != l.Machine:
			l.Unreachable = "a different machine responds at " + l.Address
		case staying[f.Identity.Machine] != "":
			l.Unreachable = fmt.Sprintf("the machine at %s is now %s", l.Address, staying[f.Identity.Machine])
		case f.Identity.Cluster != "" && f.Identity.Cluster != id:
			l.Unreachable = fmt.Sprintf("the host now belongs to another cluster, %s", f.Identity.ClusterName)
		default:
			l.Host = &f
		}
		list = append(list, l)
	}
	return list
}

// removalConditions returns a completion condition for every step that removes the host from the cluster. All
// conditions must hold before the host is recorded as removed. The boolean is false if no step removes the host.
func removalConditions(steps []plan.Step, host string) (done []plan.Condition, known bool) {
	for _, s := range steps {
		if s.Leaves == host {
			done, known = append(done, plan.After(s.StepID)), true
		}
	}
	return done, known
}
