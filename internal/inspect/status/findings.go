package status

import (
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/preflight"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// findings returns the errors and then the warnings, each with its remedy. Causes come before their effects. It
// includes the findings of runChecks, and has no side effects.
func (v *statusData) findings(s Status, checked []plan.Finding) []plan.Finding {
	f := &findingList{list: []plan.Finding{}}
	v.addUnreachableFindings(f)
	f.problems(mounts.Findings(v.cluster, v.hosts))
	if !v.hasCluster() {
		v.addNoClusterFinding(f)
		return f.sorted()
	}
	if interrupted := preflight.InterruptedRestore(v.cluster, v.hosts); len(interrupted) > 0 {
		f.problems(interrupted) // all other problems are consequences of the restore
		return f.sorted()
	}
	if v.bootstrapped() {
		_, problems := inventory.Identify(v.cluster, v.hosts, "")
		f.problems(problems)
		f.problems(etcd.ExternalGuard(v.cluster, v.hosts))
		for _, e := range v.cluster.EtcdClusters() {
			f.problems(etcd.Guard(v.cluster, e, v.hosts))
		}
	}
	f.problems(controlplane.GuardEncryption(v.cluster, v.hosts))
	if s.Etcd.External {
		v.addExternalEtcdFindings(f, s.Etcd)
	} else {
		v.addEtcdFindings(f, s.Etcd)
	}
	if s.EtcdEvents != nil {
		v.addEventsEtcdFindings(f, *s.EtcdEvents)
	}
	v.addAPIFindings(f, s)
	v.addStaleDataFindings(f)
	v.addManifestFindings(f)
	v.addProbeFindings(f)
	v.addAuditFindings(f)
	s = v.addPrerequisiteFindings(f, s)
	f.problems(preflight.UnfinishedReboot(v.cluster, v.hosts))
	v.addNodeFindings(f, s)
	v.addEndpointFindings(f, s)
	v.addSchedulableFinding(f)
	f.list = append(f.list, checked...)
	v.addAddonFindings(f, s)
	v.addForwardingFindings(f)
	v.addPodNetworkFindings(f, s.PodNetwork)
	f.problems(preflight.Unenforced(v.cluster.Network, v.probes.targets))
	v.addBackupFindings(f, s.Backups)
	v.addUpgradeFindings(f)
	v.addKeyFindings(f)
	addVersionFindings(f, s)
	v.addCertificateFindings(f, s)
	v.addNodeStateFindings(f)
	v.addLoadBalancerFindings(f)
	v.addApplicationFindings(f, s.Applications)
	return f.sorted()
}

// findingList collects findings.
type findingList struct{ list []plan.Finding }

func (f *findingList) fail(host, message, remedy string) { f.failWithKind("", host, message, remedy) }

// failWithKind adds an error finding with a kind, which diagnosis rules use to recognize it.
func (f *findingList) failWithKind(kind plan.Kind, host, message, remedy string) {
	one := plan.Finding{Severity: plan.SeverityError, Kind: kind, Host: host, Message: message, Remedy: remedy}
	f.list = append(f.list, one)
}

func (f *findingList) warn(host, message, remedy string) { f.warnWithKind("", host, message, remedy) }

func (f *findingList) warnWithKind(kind plan.Kind, host, message, remedy string) {
	one := plan.Finding{Severity: plan.SeverityWarning, Kind: kind, Host: host, Message: message, Remedy: remedy}
	f.list = append(f.list, one)
}

// problems adds the findings of a plan that need the user's attention.
func (f *findingList) problems(list []plan.Finding) {
	for _, p := range list {
		if p = p.Judged(); p.Severity != "" {
			f.list = append(f.list, p)
		}
	}
}

// withSeverity returns the findings that have severity s.
func (f *findingList) withSeverity(s plan.Severity) []plan.Finding {
	return slices.DeleteFunc(slices.Clone(f.list), func(f plan.Finding) bool { return f.Severity != s })
}

func (f *findingList) sorted() []plan.Finding {
	return append(f.withSeverity(plan.SeverityError), f.withSeverity(plan.SeverityWarning)...)
}

// applyRepairs is the remedy for differences from the cluster file.
const applyRepairs = "Run \"kubewright apply\" to correct any differences from the cluster file"

// addUnreachableFindings reports the hosts whose state could not be read.
func (v *statusData) addUnreachableFindings(f *findingList) {
	for _, h := range v.cluster.Hosts {
		if why := v.unreachable(h.Name); why != "" {
			f.fail(h.Name, why,
				"Check that the host is running and reachable over SSH. Its services may still be healthy")
		}
	}
}

// hasCluster reports whether any reachable host belongs to a cluster.
func (v *statusData) hasCluster() bool {
	for _, f := range v.hosts {
		if f.Identity.Cluster != "" || len(f.Kubernetes.Manifests) > 0 {
			return true
		}
	}
	return false
}

// bootstrapped reports whether a reachable host records that the cluster was bootstrapped. Only then does status report
// inconsistencies between hosts; before that, plan and apply report what blocks them.
func (v *statusData) bootstrapped() bool {
	for _, f := range v.hosts {
		if f.Kubernetes.Formed {
			return true
		}
	}
	return false
}

func (v *statusData) addNoClusterFinding(f *findingList) {
	if len(v.missing) > 0 || len(v.hosts) == 0 {
		f.fail("", "no reachable host belongs to a cluster, and the state of the unreachable hosts is unknown",
			"Bring the unreachable hosts back, then run the command again")
		return
	}
	f.fail("", "there is no cluster on these hosts yet", "Run \"kubewright apply\" to create it")
}

// addProbeFindings reports the first failing probe of each component on each host. Later probes fail as a consequence.
func (v *statusData) addProbeFindings(f *findingList) {
	for _, h := range v.cluster.Hosts {
		failed := maps.Clone(v.unhealthy[h.Name])
		if len(failed) == 0 {
			continue
		}
		_, elsewhere := component.List{loadbalancer.Component(), network.Component(),
			controlplane.Component()}.Health(v.cluster, h)
		for _, p := range elsewhere { // the endpoint, node and control plane findings give more detail
			delete(failed, p.ID().String())
		}
		for _, one := range v.all {
			if one.Probes == nil {
				continue
			}
			for _, p := range one.Probes(v.cluster, h) {
				why := failed[p.ID().String()].Message
				if _, later := p.(systemd.Activates); later && why != "" {
					f.warn(h.Name, why, v.probeRemedy(h.Name, p))
				} else if why != "" {
					f.fail(h.Name, why, v.probeRemedy(h.Name, p))
					break
				}
			}
		}
	}
}
