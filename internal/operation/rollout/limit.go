package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// Limit restricts the round of an apply to the given hosts, and blocks it if the change must also reach other hosts.
// The argument version is the desired Kubernetes version.
func Limit(r *engine.Round, v engine.Snapshot, hosts []string, version string, keys keyring.Keys) {
	selected := map[string]bool{}
	for _, name := range hosts {
		selected[name] = true
	}

	r.Complete.Limit = &plan.Limit{Hosts: selected}
	r.Complete.Applications = false
	// A selected worker that has yet to join also needs some steps that concern the whole cluster.
	members := inventory.Merged(v.Hosts)
	workerJoins := slices.ContainsFunc(hosts, func(name string) bool {
		f, reachable := v.Hosts[name]
		inInventory := members[name].Name != ""
		return reachable && IsPureWorker(*v.Cluster.Host(name)) && (!f.Kubernetes.Joined || !inInventory)
	})
	if workerJoins {
		r.Complete.Limit.Shared = []plan.Key{clusterobjects.Join, clusterobjects.Records, inventory.Step}
	}

	// A join stores the inventory of all hosts, which must not record a change that a host has not made yet. So if a
	// worker joins, changes to the workers outside the limit block the run too.
	matters := func(host string) bool { return workerJoins || selected[host] }
	why := cmp.Or(changedMembership(v, matters), ChangedEtcdMembers(r.Steps), versionSkew(v, selected, version))
	if len(keys.Moves) > 0 || keys.Compromised {
		why = "a key rotation must reach all hosts"
	}
	if why != "" {
		r.Findings = append(r.Findings,
			plan.Finding{Severity: plan.Error, Message: "--limit cannot be used, because " + why,
				Remedy: "Apply without --limit"})
	}
}

// changedMembership describes the first host that leaves the cluster, changes its roles or addresses, or joins with a
// role other than worker. It returns "" if there is none, and ignores the workers for which matters returns false.
func changedMembership(v engine.Snapshot, matters func(host string) bool) string {
	stored := inventory.Merged(v.Hosts)
	// With no hosts to forget, no leavers and no steps, the list also has the hosts that were removed from the file.
	desired, _ := inventory.Desired(v.Cluster, v.Hosts, nil, nil, nil)
	for _, h := range desired.Hosts {
		recorded, isRecorded := stored[h.Name]
		f, reachable := v.Hosts[h.Name]
		onlyWorker := !slices.ContainsFunc(slices.Concat(h.Roles, recorded.Roles), serves)
		unclaimed := reachable && f.Identity.Cluster == "" // new or reinstalled
		switch {
		case onlyWorker && !matters(h.Name), h.Left: // irrelevant to this run, or already removed from the cluster
		case v.Cluster.Host(h.Name) == nil:
			return h.Name + " is leaving the cluster"
		case onlyWorker && !recorded.Left && (!isRecorded || unclaimed): // a plain worker may join under --limit
		case !isRecorded, recorded.Left, unclaimed:
			return h.Name + " has not joined the cluster yet"
		case !slices.Equal(slices.Sorted(slices.Values(h.Roles)), slices.Sorted(slices.Values(recorded.Roles))):
			return "the roles of " + h.Name + " change"
		case reachable && len(recorded.InternalAddresses) > 0 &&
			!slices.Equal(h.InternalAddresses, recorded.InternalAddresses):
			return "the address of " + h.Name + " changes"
		}
	}
	return ""
}

// ChangedEtcdMembers returns a description if the steps add or remove etcd members, or "".
func ChangedEtcdMembers(steps []plan.Step) string {
	for _, s := range steps {
		for _, r := range s.Resources {
			switch r.(type) {
			case etcdmember.Member, etcdmember.Vote, etcdmember.Absent:
				return "the members of etcd change"
			}
		}
	}
	return ""
}

// versionSkew describes an API server that must be upgraded before the selected hosts, or returns "".
func versionSkew(v engine.Snapshot, selected map[string]bool, version string) string {
	for _, s := range (upgrade.State{Cluster: v.Cluster, Hosts: v.Hosts}).Servers() {
		switch {
		case version == "": // no desired version to compare with
		case s.EffectiveMinor != upgrade.Minor(version):
			return fmt.Sprintf("the upgrade to %s must change all control planes and the add-ons first (version skew)",
				version)
		case s.Version != version && !selected[s.Host]:
			return fmt.Sprintf("it leaves out %s, whose API server must run %s first (version skew)", s.Host, version)
		}
	}
	return ""
}
