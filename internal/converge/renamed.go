package converge

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
)

// renamed are machines of the cluster that the cluster file calls otherwise than control planes remember them, by
// their names in the file. A node cannot be renamed: its name is in its certificates, its Pods and its volumes, and in
// the list of etcd's members. So the machine leaves the cluster under its old name, as any host does that leaves the
// file, and joins it as a new one.
func renamed(c *cluster.Cluster, hosts map[string]facts.Host, forget []string) map[string]facts.InventoryHost {
	machines := newMachineIDs(c, hosts)
	known := machines.known
	all := map[string]facts.InventoryHost{}
	for _, h := range c.Hosts {
		f, answered := hosts[h.Name]
		machine := machines.of(h)
		if !answered || machine == "" || known[h.Name].Machine == machine {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(known)) {
			was := known[name]
			// A clone has the same ID elsewhere, and belongs to no cluster yet.
			same := was.Machine == machine && (was.Address == h.Address || f.Identity.Cluster != "")
			stays := c.Host(name)
			if !same || slices.Contains(forget, name) || stays != nil && stays.Address == was.Address {
				continue
			}
			was.Left = false // it is there again
			all[h.Name] = was
			break
		}
	}
	return all
}

// withoutRenamed is the cluster without machines that leave it under another name first, and what blocks
// that: then nothing is done at all.
func withoutRenamed(c *cluster.Cluster, renamed map[string]facts.InventoryHost) (*cluster.Cluster, []plan.Finding) {
	spec := *c.Cluster
	spec.Hosts = slices.DeleteFunc(slices.Clone(spec.Hosts), func(h v1alpha1.Host) bool {
		_, leaves := renamed[h.Name]
		return leaves
	})
	rest := *c
	rest.Cluster = &spec
	var problems []plan.Finding
	refuse := func(name, why, remedy string) {
		message := fmt.Sprintf("%s cannot be called %s from now on: %s", renamed[name].Name, name, why)
		problems = append(problems, plan.Finding{Blocks: true, Message: message, Remedy: remedy})
	}
	for _, name := range slices.Sorted(maps.Keys(renamed)) {
		was := renamed[name].Name
		if c.Host(was) != nil {
			refuse(name, "another host of the cluster file has its old name",
				"Give one of them a name that none had, and apply; then the name that it shall have, and apply again")
			continue
		}
		for _, role := range c.Host(name).Roles {
			if role != v1alpha1.Worker && len(rest.With(role)) == 0 {
				refuse(name, fmt.Sprintf("it leaves the cluster and joins it again for that, and no other host has "+
					"the role %s meanwhile", role),
					fmt.Sprintf("Call it %s again; or add another host with that role, apply, and then rename this one",
						was))
				break
			}
		}
		if len(c.EventsEtcd().Hosts) > 0 && len(rest.EventsEtcd().Hosts) == 0 {
			refuse(name, "it has the only member of etcd for events", fmt.Sprintf("Call it %s again; or have "+
				"another host carry a member (etcd.events.hosts), apply, and then rename this one", was))
		}
	}
	return &rest, problems
}

// rename has machines go by the names under which they leave the cluster, and by those of the cluster file when they
// have left.
func (s *Session) rename(ctx context.Context) ([]plan.Finding, error) {
	all, _ := s.Facts()
	hosts := map[string]facts.Host{}
	for _, h := range s.file.Hosts {
		if f, answered := all[s.nameOf(h.Name)]; answered {
			hosts[h.Name] = f
		}
	}
	now := renamed(s.file, hosts, s.o.Forget)
	rest, problems := withoutRenamed(s.file, now)
	problems = append(problems, newMachineIDs(s.file, hosts).conflicts(s.o.Forget)...)
	if len(problems) > 0 {
		rest, now = s.file, nil
	}
	for _, h := range s.file.Hosts {
		is, shall := s.nameOf(h.Name), h.Name
		if was, leaves := now[h.Name]; leaves {
			shall = was.Name
		}
		if is == shall {
			continue
		}
		if err := s.fleet.rename(ctx, s.fleet.members[is], shall); err != nil {
			return nil, err
		}
	}
	s.o.Cluster, s.renamed = rest, now
	return problems, nil
}

// nameOf is what a host of the cluster file goes by at the moment.
func (s *Session) nameOf(name string) string {
	if was, leaves := s.renamed[name]; leaves {
		return was.Name
	}
	return name
}
