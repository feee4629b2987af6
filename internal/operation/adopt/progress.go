package adopt

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
)

// Managed reports whether Kubewright manages the cluster, and no adoption is unfinished.
func Managed(v engine.Snapshot) bool {
	claimed := func(h v1alpha1.Host) bool { return v.Hosts[h.Name].Identity.Cluster != "" }
	reachable := func(h v1alpha1.Host) bool { return !v.Missing.Has(h.Name) }
	core := v.Cluster.CoreHosts()
	return slices.ContainsFunc(core, claimed) && lists.Count(core, reachable) == len(core) &&
		len(assess.UnfinishedAdoption(v.Cluster, v.Hosts)) == 0
}

// Committed reports whether an unfinished adoption has got past its backup.
func Committed(v engine.Snapshot) bool {
	return slices.ContainsFunc(v.Cluster.CoreHosts(), func(h v1alpha1.Host) bool {
		return facts.AdoptionClaimed.Before(v.Hosts[h.Name].Kubernetes.Adoption)
	})
}

// Untouched reports whether all services are still kubeadm's. A restore or a forced apply also replaces them.
func Untouched(v engine.Snapshot) bool {
	for _, f := range v.Hosts {
		if f.Identity.Cluster == v.ID && (f.Kubernetes.Runtime != "" || f.Kubernetes.Restoring != nil) {
			return false
		}
	}
	return !Committed(v) && len(v.History.Revisions) == 0
}

// recordedHosts returns the hosts that have a record of the adoption.
func recordedHosts(v engine.Snapshot) []v1alpha1.Host {
	return lists.Filter(v.Cluster.Hosts, func(h v1alpha1.Host) bool {
		return v.Hosts[h.Name].Kubernetes.Adoption != ""
	})
}

// hostsBefore returns the hosts that have not reached a stage, including those that are not claimed yet.
func hostsBefore(v engine.Snapshot, s facts.AdoptionStage) []v1alpha1.Host {
	return lists.Filter(v.Cluster.Hosts, func(h v1alpha1.Host) bool {
		return v.Hosts[h.Name].Identity.Cluster == "" || v.Hosts[h.Name].Kubernetes.Adoption.Before(s)
	})
}

// remainingHosts returns the hosts to take over, in order: an unfinished host, the control planes with etcd's leader
// last, and the workers.
func remainingHosts(v engine.Snapshot) []v1alpha1.Host {
	const (
		unfinished = iota
		controlPlane
		etcdLeader
		worker
	)
	rank := func(h v1alpha1.Host) int {
		switch k := v.Hosts[h.Name].Kubernetes; {
		case k.Adoption == facts.AdoptionChanging:
			return unfinished
		case !slices.Contains(h.Roles, v1alpha1.ControlPlane):
			return worker
		case k.Etcd.ID != "" && k.Etcd.ID == k.Etcd.Leader:
			return etcdLeader
		}
		return controlPlane
	}

	hosts := hostsBefore(v, facts.AdoptionChanged)
	slices.SortStableFunc(hosts, func(a, b v1alpha1.Host) int { return rank(a) - rank(b) })
	return hosts
}

// advance returns the step that records a stage on a host.
func advance(host string, to facts.AdoptionStage) plan.Step {
	return newStep(host, "adoption "+string(to), takeover.Record{Stage: to})
}

func advanceAll(v engine.Snapshot, to facts.AdoptionStage) []plan.Step {
	return lists.Map(hostsBefore(v, to), func(h v1alpha1.Host) plan.Step { return advance(h.Name, to) })
}

// workersFirst returns a copy of s, a step that deletes a host's adoption record, for each host that has such a record.
// The control plane and etcd hosts wait for the workers, because later commands learn from the records on those hosts
// that the adoption is unfinished.
func workersFirst(v engine.Snapshot, s plan.Step) []plan.Step {
	var workers, core []plan.Step
	coreNames := cluster.Names(v.Cluster.CoreHosts())
	for _, h := range recordedHosts(v) {
		s.Host = h.Name
		if slices.Contains(coreNames, h.Name) {
			core = append(core, s)
		} else {
			workers = append(workers, s)
		}
	}

	for i := range core {
		require(&core[i], workers...)
	}
	return append(workers, core...)
}
