package inventory

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// IdentityStep is the name of the step that writes the cluster ID to a host.
const IdentityStep = "identity"

// Identify determines the cluster ID from the control-plane and etcd hosts, and reports hosts that conflict with it.
// It returns newID if no cluster exists yet, and an empty ID if these hosts disagree, too few are reachable to tell, or
// only workers have the ID. It reports Survivors unless they belong to the cluster newID, as they do in a restore.
func Identify(c *cluster.Cluster, hosts map[string]facts.Host, newID string) (id string, problems []plan.Finding) {
	hostsByID := map[string][]string{}
	coreHosts := c.CoreHosts()
	reachable := 0
	for _, h := range coreHosts {
		f, ok := hosts[h.Name]
		if !ok { // unreachable
			continue
		}
		reachable++
		if clusterID := f.Identity.Cluster; clusterID != "" {
			hostsByID[clusterID] = append(hostsByID[clusterID], h.Name)
		}
	}

	ids := slices.Sorted(maps.Keys(hostsByID))
	survivors := FindSurvivors(c, hosts)
	switch {
	case survivors.Found() && !slices.Contains(survivors.IDs, newID):
		if len(ids) == 1 && slices.Contains(survivors.IDs, ids[0]) { // etcd hosts have survived
			id = ids[0]
		}
		return id, append([]plan.Finding{survivors.Finding(BackupSearch{})}, OtherNames(c, hosts)...)
	case len(ids) > 1:
		var memberships []string
		for _, clusterID := range ids {
			names := strings.Join(hostsByID[clusterID], ", ")
			memberships = append(memberships, fmt.Sprintf("%s in cluster %s", names, clusterID))
		}
		return "", []plan.Finding{{Severity: plan.Error,
			Message: "the control-plane and etcd hosts belong to different clusters: " +
				strings.Join(memberships, "; "),
			Remedy: "Keep only the hosts of one cluster in the cluster file"}}
	case len(ids) == 1:
		id = ids[0]
	case reachable < len(coreHosts):
		// An unreachable host may have the cluster ID: an earlier run may have stopped right after writing the ID
		// there.
		return "", []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf(
				"cannot tell whether a cluster already exists: only %d of %d control-plane and etcd hosts are "+
					"reachable, and none of them belongs to a cluster", reachable, len(coreHosts)),
			Remedy: "Bring the unreachable hosts back or remove them from the cluster file, then run the " +
				"command again"}}
	default:
		id = newID
	}
	return id, identityConflicts(c, hosts, id)
}

// identityConflicts returns a blocking finding for each host that belongs to a cluster with another ID, and for each
// that has the machine ID of an earlier host.
func identityConflicts(c *cluster.Cluster, hosts map[string]facts.Host, id string) (problems []plan.Finding) {
	// Only a control plane or etcd host of this cluster proves that the other cluster is the wrong one.
	remedy := correctFile
	if slices.ContainsFunc(c.CoreHosts(), func(h v1alpha1.Host) bool {
		return hosts[h.Name].Identity.ClusterName == c.Name
	}) {
		remedy = `Run "kubewright status" with that cluster's file to see whether it is in use. If its data is no ` +
			`longer needed, run "kubewright reset" with that file to free the host`
	}

	hostByMachineID := map[string]string{}
	for _, h := range c.Hosts {
		f, reachable := hosts[h.Name]
		if !reachable {
			continue
		}

		if clusterID := f.Identity.Cluster; clusterID != "" && clusterID != id {
			problems = append(problems, otherCluster(h.Name, f.Identity, remedy))
		}

		machineID := f.Identity.Machine
		if other := hostByMachineID[machineID]; machineID != "" && other != "" {
			problems = append(problems, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: fmt.Sprintf(
					"this host and %s have the same /etc/machine-id: they are either one machine under two "+
						"names, or clones", other),
				Remedy: "Give the clone a new machine ID: " + facts.NewMachineID + ", then reboot it"})
		} else {
			hostByMachineID[machineID] = h.Name
		}
	}
	return problems
}

// OtherNames returns a blocking finding for each host whose cluster has another name than the cluster file. It serves
// while the cluster's ID is unknown.
func OtherNames(c *cluster.Cluster, hosts map[string]facts.Host) (problems []plan.Finding) {
	for _, h := range c.Hosts {
		if identity := hosts[h.Name].Identity; identity.Cluster != "" && identity.ClusterName != c.Name {
			problems = append(problems, otherCluster(h.Name, identity, correctFile))
		}
	}
	return problems
}

func otherCluster(host string, identity facts.Identity, remedy string) plan.Finding {
	return plan.Finding{Host: host, Severity: plan.Error, Remedy: remedy,
		Message: fmt.Sprintf("the host belongs to another cluster, %s (%s)", identity.ClusterName, identity.Cluster)}
}

// IdentitySteps returns steps that write the cluster ID to the hosts. A majority of the control-plane and etcd hosts
// gets it first, because later runs read it from there.
func IdentitySteps(c *cluster.Cluster, hosts map[string]facts.Host, id string) []plan.Step {
	majorityHasID := plan.Prerequisite{Name: "a majority of the control-plane and etcd hosts has the cluster ID"}
	isCoreHost := map[string]bool{}
	for _, h := range c.CoreHosts() {
		isCoreHost[h.Name] = true
		majorityHasID.Of = append(majorityHasID.Of, plan.StepID{Host: h.Name, Name: IdentityStep})
	}

	majorityHasID.AtLeast = quorum.Majority(len(majorityHasID.Of))
	var steps []plan.Step
	for _, h := range c.Hosts {
		if _, reachable := hosts[h.Name]; !reachable {
			continue
		}
		s := plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: IdentityStep},
			Resources: []resource.Resource{files.Identity{Cluster: id, ClusterName: c.Name}},
		}
		if !isCoreHost[h.Name] {
			s.Requires = []plan.Prerequisite{majorityHasID}
		}
		steps = append(steps, s)
	}
	return steps
}

// Bootstrapped reports whether any host records that the cluster was bootstrapped.
func Bootstrapped(hosts map[string]facts.Host) bool {
	for _, f := range hosts {
		if f.Kubernetes.Formed {
			return true
		}
	}
	return false
}
