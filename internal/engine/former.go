package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// connectFormer connects to the hosts that an operation needs although they are no longer in the cluster file, and
// disconnects from the other such hosts.
func (s *Session) connectFormer(ctx context.Context, needs Needs) error {
	hosts, _ := s.FileHosts()
	left := map[string]facts.InventoryHost{}
	if needs.Leaving {
		left = inventory.HostsToRemove(s.o.Cluster, hosts, needs.Forget)
	}

	for _, was := range s.renamed {
		// A machine has only one name at a time, even if the inventories record several.
		maps.DeleteFunc(left, func(_ string, h facts.InventoryHost) bool { return h.Machine == was.Machine })
		left[was.Name] = was
	}

	former := maps.Clone(left)
	if len(needs.Former) > 0 {
		known := inventory.NotInFile(s.o.Cluster, hosts, needs.Forget)
		for _, name := range needs.Former {
			if h, ok := known[name]; ok {
				former[name] = h
			}
		}
	}

	for name := range s.former {
		if _, still := former[name]; !still {
			s.fleet.Remove(name)
		}
	}

	s.left = left
	s.former = former
	var targets []v1alpha1.Host
	for _, h := range former {
		targets = append(targets, inventory.Host(h))
	}
	return s.fleet.Add(ctx, targets)
}

// FileHosts returns the facts of the reachable hosts in the cluster file, and the reason why each of the others is
// unreachable.
func (s *Session) FileHosts() (hosts map[string]facts.Host, missing facts.UnreachableHosts) {
	hosts, missing = s.Facts()
	notInFile := func(name string) bool { return s.o.Cluster.Host(name) == nil }
	maps.DeleteFunc(hosts, func(name string, _ facts.Host) bool { return notInFile(name) })
	maps.DeleteFunc(missing, func(name string, _ facts.Unreachable) bool { return notInFile(name) })
	return hosts, missing
}

// leavers returns the hosts that were removed from the cluster file. A host counts as unreachable if its address now
// leads to a different machine or cluster.
func (s *Session) leavers(id string) []facts.Leaver {
	if len(s.left) == 0 {
		return nil
	}
	hosts, missing := s.Facts()
	var list []facts.Leaver
	called := map[string]string{}
	for name, was := range s.renamed {
		called[was.Name] = name
	}

	staying := inventory.MachinesInFile(s.o.Cluster, hosts)
	for _, name := range slices.Sorted(maps.Keys(s.left)) {
		l := facts.Leaver{InventoryHost: s.left[name], Renamed: called[name]}
		f, answered := hosts[name]
		switch {
		case !answered:
			l.Unreachable = missing[name].String()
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

// rename switches renamed machines to their old names while they are being removed, and to their names in the cluster
// file afterwards.
func (s *Session) rename(ctx context.Context, forget []string) ([]plan.Finding, error) {
	all, _ := s.Facts()
	hosts := map[string]facts.Host{}
	for _, h := range s.file.Hosts {
		if f, answered := all[s.currentName(h.Name)]; answered {
			hosts[h.Name] = f
		}
	}

	now := inventory.RenamedHosts(s.file, hosts, forget)
	rest, problems := inventory.WithoutRenamed(s.file, now)
	problems = append(problems, inventory.NewMachineIDs(s.file, hosts).Conflicts(forget)...)
	if len(problems) > 0 {
		rest = s.file
		now = nil
	}

	for _, h := range s.file.Hosts {
		current := s.currentName(h.Name)
		want := h.Name
		if was, leaves := now[h.Name]; leaves {
			want = was.Name
		}
		if current == want {
			continue
		}
		if err := s.fleet.Rename(ctx, current, want); err != nil {
			return nil, err
		}
	}

	s.o.Cluster = rest
	s.renamed = now
	return problems, nil
}

// currentName returns the name that the session currently uses for a host in the cluster file.
func (s *Session) currentName(name string) string {
	if was, leaves := s.renamed[name]; leaves {
		return was.Name
	}
	return name
}

// A host is trusted only for facts about itself, unless it runs a control plane or an etcd member: root on those hosts
// controls the cluster anyway. Session.Facts removes claims about the cluster from the facts of all other hosts, so no
// planning code sees them.

// credible returns the facts of the session's hosts without the claims that a host has no authority to make.
func (s *Session) credible(hosts map[string]facts.Host) map[string]facts.Host {
	file := s.file
	if len(s.renamed) > 0 { // renamed hosts keep their old names until they have been removed
		spec := *file.Cluster
		spec.Hosts = slices.Clone(spec.Hosts)
		for i, h := range spec.Hosts {
			spec.Hosts[i].Name = s.currentName(h.Name)
		}
		file = &cluster.Cluster{Cluster: &spec}
	}
	return inventory.CredibleFacts(file, hosts)
}
