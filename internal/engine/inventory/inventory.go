package inventory

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Step is the name of the step that writes the inventory to a control plane.
const Step = "inventory"

// Merged merges the host lists (inventories) stored on the hosts into one map by host name. The facts must have
// passed through CredibleFacts, which removes the untrusted inventories.
func Merged(hosts map[string]facts.Host) map[string]facts.InventoryHost {
	known := map[string]facts.InventoryHost{}
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		if hosts[name].Inventory == nil {
			continue
		}
		for _, h := range hosts[name].Inventory.Hosts {
			if old, ok := known[h.Name]; !ok || old.Machine == "" || (old.Left && !h.Left) {
				known[h.Name] = h
			}
		}
	}
	return known
}

// Host returns the connection settings of a host in the inventory.
func Host(h facts.InventoryHost) v1alpha1.Host {
	return v1alpha1.Host{Name: h.Name, Address: h.Address, SSH: v1alpha1.SSH{Port: h.Port, User: h.User,
		Bastion: h.Bastion, Key: h.Key}}
}

// Desired returns the host list to store on the control planes: the hosts in the cluster file, and those that were
// removed from the file but not reset. The steps argument holds all other steps of the plan, including those that
// remove hosts.
func Desired(c *cluster.Cluster, hosts map[string]facts.Host, forget []string, leavers []facts.Leaver,
	steps []plan.Step) (facts.Inventory, []plan.Finding) {
	machines := NewMachineIDs(c, hosts)
	stored := Merged(hosts)
	servers := slices.Sorted(slices.Values(lists.Map(c.With(v1alpha1.ControlPlane), c.APIServer)))
	var problems []plan.Finding
	var all facts.Inventory
	for _, h := range c.Hosts {
		i := facts.InventoryHost{Name: h.Name, Address: h.Address, Port: h.SSH.Port, User: h.SSH.User,
			Bastion: h.SSH.Bastion, Key: h.SSH.Key,
			InternalAddresses: h.InternalAddresses, Machine: machines.effectiveID(h)}
		if f, reachable := hosts[h.Name]; !reachable {
			i.APIServers = common(servers, stored[h.Name].APIServers)
		} else if c.LocalBalancer(h) {
			i.APIServers = configuredServers(f, servers)
		}
		for _, r := range h.Roles {
			i.Roles = append(i.Roles, string(r))
		}
		all.Hosts = append(all.Hosts, i)
	}

	gone := NotInFile(c, hosts, forget)
	for _, name := range slices.Sorted(maps.Keys(gone)) {
		h := gone[name]
		at := slices.IndexFunc(leavers, func(l facts.Leaver) bool { return l.Name == name })
		_, leaves := removalConditions(steps, name)
		switch {
		case at >= 0 && leaves && leavers[at].Host != nil:
			continue
		case h.Left:
			problems = append(problems,
				plan.Finding{Message: fmt.Sprintf(
					"%s was removed from the cluster but not reset: run \"kubewright reset %s\" when it is "+
						"reachable again, or \"kubewright reset --forget %s\" to stop tracking it", name, name, name)})
		case at >= 0 && leaves:
			h.Left = true
		default:
			problems = append(problems,
				plan.Finding{Message: fmt.Sprintf("%s is no longer in the cluster file and is left unchanged", name),
					Remedy: fmt.Sprintf(
						"Run \"kubewright reset %s\" to reset it or, if it is permanently gone, \"kubewright reset "+
							"--forget %s\"",
						name, name)})
		}

		all.Hosts = append(all.Hosts, h)
	}
	slices.SortFunc(all.Hosts, func(a, b facts.InventoryHost) int { return strings.Compare(a.Name, b.Name) })
	return all, problems
}

// configuredServers returns the given API servers that a host's load balancer has. A load balancer that is not
// configured yet will have all of them.
func configuredServers(f facts.Host, servers []string) []string {
	if len(f.EndpointServices.APIServers) == 0 {
		return servers
	}
	return common(servers, f.EndpointServices.APIServers)
}

// common returns the elements of a that are also in b.
func common(a, b []string) []string {
	return lists.Filter(a, func(s string) bool { return slices.Contains(b, s) })
}

// Steps returns steps that write the inventory (the cluster's host list) to the control planes. They run after
// hosts have been removed from the cluster, because until then a later run needs the old inventory to find those hosts.
func Steps(c *cluster.Cluster, hosts map[string]facts.Host, leavers []facts.Leaver, all facts.Inventory,
	others []plan.Step) ([]plan.Step, error) {
	content, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return nil, err
	}
	var gone []plan.Prerequisite
	for _, l := range leavers {
		done, _ := removalConditions(others, l.Name)
		gone = append(gone, done...)
	}

	var steps []plan.Step
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if _, ok := hosts[h.Name]; ok {
			f := files.NewFile(protocol.InventoryFile, string(content)+"\n")
			f.Mode = 0o600
			f.ShowMasked = true
			steps = append(steps, plan.Step{
				StepID:    plan.StepID{Host: h.Name, Name: Step},
				Phase:     plan.RecordPhase,
				Resources: []resource.Resource{f},
				Order: plan.Order{
					Requires: append([]plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: IdentityStep})},
						gone...)},
			})
		}
	}
	return steps, nil
}
