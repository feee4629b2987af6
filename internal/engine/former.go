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
// disconnects from the other such hosts. These former hosts are the ones that leave the cluster, and the ones that
// needs.Former names.
func (s *Session) connectFormer(ctx context.Context, needs Needs) error {
	hosts, _ := s.FileHosts()
	leaving := map[string]facts.InventoryHost{}
	if needs.Leaving {
		leaving = inventory.HostsToRemove(s.o.Cluster, hosts, needs.Forget)
	}

	// A renamed machine leaves under its old name.
	for _, oldHost := range s.renamed {
		// A machine has only one name at a time, even if the inventories record several.
		maps.DeleteFunc(leaving, func(_ string, h facts.InventoryHost) bool { return h.Machine == oldHost.Machine })
		leaving[oldHost.Name] = oldHost
	}

	former := maps.Clone(leaving)
	if len(needs.Former) > 0 {
		notInFile := inventory.NotInFile(s.o.Cluster, hosts, needs.Forget)
		for _, name := range needs.Former {
			if h, ok := notInFile[name]; ok {
				former[name] = h
			}
		}
	}

	for name := range s.former {
		if _, needed := former[name]; !needed {
			s.fleet.Remove(name)
		}
	}

	s.leaving = leaving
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
// leads to a different machine, to one that stays in the cluster, or to a cluster other than clusterID.
func (s *Session) leavers(clusterID string) []facts.Leaver {
	if len(s.leaving) == 0 {
		return nil
	}
	hosts, missing := s.Facts()
	var list []facts.Leaver
	newNames := map[string]string{}
	for name, oldHost := range s.renamed {
		newNames[oldHost.Name] = name
	}

	staying := inventory.MachinesInFile(s.o.Cluster, hosts)
	for _, name := range slices.Sorted(maps.Keys(s.leaving)) {
		leaver := facts.Leaver{InventoryHost: s.leaving[name], Renamed: newNames[name]}
		f, reachable := hosts[name]
		switch {
		case !reachable:
			leaver.Unreachable = missing[name].String()
		case leaver.Machine != "" && f.Identity.Machine != leaver.Machine:
			leaver.Unreachable = "a different machine responds at " + leaver.Address
		case staying[f.Identity.Machine] != "":
			leaver.Unreachable = fmt.Sprintf("the machine at %s is now %s", leaver.Address, staying[f.Identity.Machine])
		case f.Identity.Cluster != "" && f.Identity.Cluster != clusterID:
			leaver.Unreachable = fmt.Sprintf("the host now belongs to another cluster, %s", f.Identity.ClusterName)
		default:
			leaver.Host = &f
		}

		list = append(list, leaver)
	}
	return list
}

// rename switches renamed machines to their old names while they are being removed, and to their names in the cluster
// file afterwards. A machine is renamed if the cluster file gives it a new name: it must leave the cluster under the
// old name before it joins under the new one. The hosts in forget are ignored. The returned findings say why renames
// are refused; if there are any, no machine is treated as renamed.
func (s *Session) rename(ctx context.Context, forget []string) ([]plan.Finding, error) {
	// The session may already know a host by its old name. Key the facts by the names in the cluster file.
	bySessionName, _ := s.Facts()
	byFileName := map[string]facts.Host{}
	for _, h := range s.file.Hosts {
		if f, reachable := bySessionName[s.currentName(h.Name)]; reachable {
			byFileName[h.Name] = f
		}
	}

	renamed := inventory.RenamedHosts(s.file, byFileName, forget)
	desired, problems := inventory.WithoutRenamed(s.file, renamed)
	problems = append(problems, inventory.NewMachineIDs(s.file, byFileName).Conflicts(forget)...)
	if len(problems) > 0 {
		desired = s.file
		renamed = nil
	}

	// Reconnect to each host whose name in the session must change.
	for _, h := range s.file.Hosts {
		current := s.currentName(h.Name)
		want := h.Name
		if oldHost, isRenamed := renamed[h.Name]; isRenamed {
			want = oldHost.Name
		}
		if current == want {
			continue
		}
		if err := s.fleet.Rename(ctx, current, want); err != nil {
			return nil, err
		}
	}

	s.o.Cluster = desired
	s.renamed = renamed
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
