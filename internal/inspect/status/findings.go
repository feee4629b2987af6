package status

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// findingList collects findings.
type findingList struct{ list []plan.Finding }

// fail adds an error. The host is empty if the error concerns the whole cluster.
func (f *findingList) fail(reason condition.Reason, host, message, remedy string) {
	f.failWith(host, condition.New(reason, "", message), remedy)
}

// warn adds a warning, which leaves the cluster healthy.
func (f *findingList) warn(reason condition.Reason, host, message, remedy string) {
	f.warnWith(host, condition.New(reason, "", message), remedy)
}

// failWith is like fail for a condition that comes from a probe, or that has a subject or peers.
func (f *findingList) failWith(host string, c condition.Condition, remedy string) {
	f.list = append(f.list, plan.NewFinding(plan.Error, host, c, remedy))
}

func (f *findingList) warnWith(host string, c condition.Condition, remedy string) {
	f.list = append(f.list, plan.NewFinding(plan.Warning, host, c, remedy))
}

// setBrief sets the text that replaces the host and the message of the latest finding.
func (f *findingList) setBrief(text string) { f.list[len(f.list)-1].Brief = text }

// add adds the findings of a plan that need the user's attention.
func (f *findingList) add(list ...plan.Finding) {
	for _, p := range list {
		p = p.ForStatus()
		if p.Severity != plan.Note {
			f.list = append(f.list, p)
		}
	}
}

// withSeverity returns the findings that have severity s.
func (f *findingList) withSeverity(s plan.Severity) []plan.Finding {
	return slices.DeleteFunc(slices.Clone(f.list), func(f plan.Finding) bool { return f.Severity != s })
}

// sorted returns the errors, the checks without a result, and the warnings. A missing result becomes an error, because
// a cluster is healthy only on evidence.
func (f *findingList) sorted() []plan.Finding {
	known := findingList{slices.DeleteFunc(slices.Clone(f.list), IsUnknown)}
	sorted := known.withSeverity(plan.Error)
	for _, finding := range lists.Filter(f.list, IsUnknown) {
		finding.Severity = plan.Error
		sorted = append(sorted, finding)
	}
	return append(sorted, known.withSeverity(plan.Warning)...)
}

// applyRepairs is the remedy for differences from the cluster file.
const applyRepairs = "Run \"kubewright apply\" to correct any differences from the cluster file"

// retryRemedy is the remedy for a check that has no result.
const retryRemedy = `Run the command again; if it still fails, "kubewright doctor" looks for the cause`

// unreachableRemedy returns the remedy for a host whose state is unknown. It prefers the advice of the SSH client,
// which fits the cause.
func unreachableRemedy(cause facts.Unreachable) string {
	advice := cmp.Or(cause.Remedy, "Check that the host is running and reachable over SSH")
	return advice + `. The host's services may still be healthy; "kubewright doctor" shows what is affected`
}

// addUnreachableFindings reports the hosts whose state could not be read.
func (c *checker) addUnreachableFindings() {
	for _, h := range c.cluster.Hosts {
		why := c.unreachable(h.Name)
		if why == "" {
			continue
		}
		cause, missing := c.missing[h.Name]
		fault := condition.New(condition.HostUnreachable, "", why)
		remedy, alive := c.liveHostRemedies[h.Name]
		if alive {
			fault.Cause = condition.OnlySSHFails
		} else {
			remedy = unreachableRemedy(cause)
		}
		c.failWith(h.Name, fault, remedy)
		if missing {
			c.setBrief(hostrange.About(h.Name, cause.WithoutRemedy().String()).Text)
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

// addClusterFindings reports a cluster that does not exist, is half restored, or has no control plane. Each explains
// all later findings, so it sets c.conclusive, which hides them.
func (c *checker) addClusterFindings() {
	survivors := inventory.FindSurvivors(c.cluster, c.hosts)
	switch interrupted := assess.InterruptedRestore(c.cluster, c.hosts); {
	case !c.hasCluster() && (len(c.missing) > 0 || len(c.hosts) == 0):
		c.fail(condition.StateUnknown, "",
			"no reachable host belongs to a cluster, and the state of the unreachable hosts is unknown",
			"Bring the unreachable hosts back, then run the command again")
	case !c.hasCluster():
		c.fail(condition.NoCluster, "", "there is no cluster on these hosts yet",
			"Run \"kubewright apply\" to create it")
	case len(interrupted) > 0:
		c.add(interrupted...)
	case survivors.Found():
		c.add(survivors.Finding(c.newestBackup))
		c.add(inventory.OtherNames(c.cluster, c.hosts)...)
	default:
		return // the cluster exists, so the other checks are meaningful
	}

	c.conclusive = c.sorted()
}

// addGuardFindings reports the inconsistencies between hosts that would also block an apply.
func (c *checker) addGuardFindings() {
	if c.bootstrapped() {
		_, problems := inventory.Identify(c.cluster, c.hosts, "")
		c.add(problems...)
		c.add(etcd.ExternalGuard(c.cluster, c.hosts)...)
		for _, e := range c.cluster.EtcdClusters() {
			c.add(etcd.Guard(c.cluster, e, c.hosts)...)
		}
	}
	c.add(controlplane.GuardEncryption(c.cluster, c.hosts)...)
	c.add(assess.UnfinishedAdoption(c.cluster, c.hosts)...)
}

// addRecordFindings warns about unreadable records. Even one that blocks apply does not affect workloads.
func (c *checker) addRecordFindings() {
	for _, f := range assess.RecordFindings(c.cluster, c.hosts) {
		c.warnWith(f.Host, f.Condition(), f.Remedy)
	}
}

// addProbeFindings reports the first failing probe of each component on each host. Later probes fail as a consequence.
func (c *checker) addProbeFindings() {
	for _, h := range c.cluster.Hosts {
		failed := maps.Clone(c.unhealthy[h.Name])
		if len(failed) == 0 {
			continue
		}

		// Skip the probes of these components: the endpoint, node and control plane findings give more detail.
		withOwnFindings := component.List{loadbalancer.Component(), network.Component(), controlplane.Component()}
		_, skippedProbes := withOwnFindings.Health(c.cluster, h)
		for _, p := range skippedProbes {
			delete(failed, p.ID().String())
		}

		for _, comp := range c.all {
			if comp.Probes != nil {
				c.addFirstFailure(h.Name, comp.Probes(c.cluster, h), failed)
			}
		}
	}
}

// addFirstFailure reports the first of a component's probes that failed. A failed systemd.Activates is only a warning,
// and does not hide the probes after it.
func (c *checker) addFirstFailure(host string, probes []resource.Probe, failed condition.Set) {
	for _, p := range probes {
		why := failed[p.ID().String()]
		if !why.Failed() {
			continue
		}
		if _, onlyWarns := p.(systemd.Activates); !onlyWarns {
			c.failWith(host, why, c.probeRemedy(host, p))
			return
		}
		c.warnWith(host, why, c.probeRemedy(host, p))
	}
}
