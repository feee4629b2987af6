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
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Step is the name of the step that writes the inventory to a control plane.
const Step = "inventory"

// Merged merges the host lists (inventories) stored on the hosts into one map by host name. The facts must have
// passed through CredibleFacts, which removes the untrusted inventories.
func Merged(hosts map[string]facts.Host) map[string]facts.InventoryHost {
	merged := map[string]facts.InventoryHost{}
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		if hosts[name].Inventory == nil {
			continue
		}
		for _, h := range hosts[name].Inventory.Hosts {
			// The first entry wins, unless it was written before the host was ever reached, or marks the host as
			// removed while another list still has it as a member.
			if earlier, ok := merged[h.Name]; !ok || earlier.Machine == "" || (earlier.Left && !h.Left) {
				merged[h.Name] = h
			}
		}
	}
	return merged
}

// Host returns the connection settings of a host in the inventory.
func Host(h facts.InventoryHost) v1alpha1.Host {
	return v1alpha1.Host{Name: h.Name, Address: h.Address, SSH: v1alpha1.SSH{Port: h.Port, User: h.User,
		Bastion: h.Bastion, Key: h.Key}}
}

// Desired returns the host list to store on the control planes: the hosts in the cluster file, and those that were
// removed from the file but not reset. The findings tell the user about the latter. The argument forget names the hosts
// to stop tracking, leavers holds those that are to be removed from the cluster, and steps holds all other steps of the
// plan, including those that remove hosts.
func Desired(c *cluster.Cluster, hosts map[string]facts.Host, forget []string, leavers []facts.Leaver,
	steps []plan.Step) (facts.Inventory, []plan.Finding) {
	machines := NewMachineIDs(c, hosts)
	stored := Merged(hosts)
	apiServers := slices.Sorted(slices.Values(lists.Map(c.With(v1alpha1.ControlPlane), c.APIServer)))
	var problems []plan.Finding
	var desired facts.Inventory
	for _, h := range c.Hosts {
		entry := facts.InventoryHost{Name: h.Name, Address: h.Address, Port: h.SSH.Port, User: h.SSH.User,
			Bastion: h.SSH.Bastion, Key: h.SSH.Key,
			InternalAddresses: h.InternalAddresses, Machine: machines.effectiveID(h)}
		// Record which API servers the host's load balancer is known to have. An unreachable host keeps those of its
		// stored entry that still exist.
		if f, reachable := hosts[h.Name]; !reachable {
			entry.APIServers = common(apiServers, stored[h.Name].APIServers)
		} else if c.LocalBalancer(h) {
			entry.APIServers = configuredServers(f, apiServers)
		}
		for _, r := range h.Roles {
			entry.Roles = append(entry.Roles, string(r))
		}
		desired.Hosts = append(desired.Hosts, entry)
	}

	notInFile := NotInFile(c, hosts, forget)
	for _, name := range slices.Sorted(maps.Keys(notInFile)) {
		h := notInFile[name]
		leaverIndex := slices.IndexFunc(leavers, func(l facts.Leaver) bool { return l.Name == name })
		_, hasRemovalSteps := removalConditions(steps, name)
		removedByThisRun := leaverIndex >= 0 && hasRemovalSteps
		switch {
		case removedByThisRun && leavers[leaverIndex].Host != nil:
			continue // reachable, so this run resets it, and it needs no entry
		case h.Left: // removed by an earlier run
			problems = append(problems,
				plan.Finding{Message: fmt.Sprintf(
					"%s was removed from the cluster but not reset: run \"kubewright reset %s\" when it is "+
						"reachable again, or \"kubewright reset --forget %s\" to stop tracking it", name, name, name)})
		case removedByThisRun: // unreachable, so this run removes it without a reset
			h.Left = true
		default: // no step removes it
			problems = append(problems,
				plan.Finding{Message: fmt.Sprintf("%s is no longer in the cluster file and is left unchanged", name),
					Remedy: fmt.Sprintf(
						"Run \"kubewright reset %s\" to reset it or, if it is permanently gone, \"kubewright reset "+
							"--forget %s\"",
						name, name)})
		}

		desired.Hosts = append(desired.Hosts, h)
	}
	slices.SortFunc(desired.Hosts, func(a, b facts.InventoryHost) int { return strings.Compare(a.Name, b.Name) })
	desired.Removed = RemovedNames(hosts, facts.Inventory{}, desired.Hosts)
	return desired, problems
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
func Steps(c *cluster.Cluster, hosts map[string]facts.Host, leavers []facts.Leaver, desired facts.Inventory,
	otherSteps []plan.Step) ([]plan.Step, error) {
	content, err := json.MarshalIndent(desired, "", "  ")
	if err != nil {
		return nil, err
	}
	var hostsRemoved []plan.Prerequisite
	for _, l := range leavers {
		removed, _ := removalConditions(otherSteps, l.Name)
		hostsRemoved = append(hostsRemoved, removed...)
	}

	var steps []plan.Step
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if _, reachable := hosts[h.Name]; reachable {
			file := files.NewFile(protocol.InventoryFile, string(content)+"\n")
			file.Mode = 0o600
			file.ShowMasked = true
			steps = append(steps, plan.Step{
				StepID:    plan.StepID{Host: h.Name, Name: Step},
				Phase:     plan.RecordPhase,
				Resources: []resource.Resource{file},
				Order: plan.Order{
					Requires: append([]plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: IdentityStep})},
						hostsRemoved...)},
			})
		}
	}
	return steps, nil
}
