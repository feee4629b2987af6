package gate

import (
	"slices"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// observation holds a status, and the cluster file and facts from which it was computed.
type observation struct {
	status.Status
	cluster *cluster.Cluster
	hosts   map[string]facts.Host
	// holdsNodes is true if workers are skipped or a reboot is unfinished. Their nodes keep cordons and old taints.
	holdsNodes bool
}

// hasWorkingNode reports whether the API lists a healthy node. Until then, most checks pass without showing anything.
func (o observation) hasWorkingNode() bool {
	return slices.ContainsFunc(o.Nodes, func(n status.NodeStatus) bool { return n.State == status.Healthy })
}

// problems returns the first error of each failing check. It omits the checks whose failure cannot be blamed on a run.
func (o observation) problems() map[checkID]plan.Finding {
	problems := map[checkID]plan.Finding{}
	unknown := o.unknown()
	remedies := o.remedies()
	for name, findings := range o.Problems {
		for _, f := range slices.Backward(findings) { // the first finding is written last, and so remains
			k := checkID{name: name, host: f.Host}
			// Each add-on and each service counts as a check of its own.
			if name == status.CheckAddons || name == status.CheckServices {
				k.subject = f.Subject
			}
			// An upgrade or a limit may hold back the step that creates an add-on.
			heldBack := name == status.CheckAddons && f.Reason == condition.NotFound
			unreachable := f.Host != "" && unknown[everyCheck(f.Host)]
			if name != "" && !heldBack && !unreachable && !o.ignores(name) {
				f.Remedy = remedies[f]
				problems[k] = f
			}
		}
	}
	return problems
}

// ignores reports whether a check's results before and after a run cannot be compared.
func (o observation) ignores(name string) bool {
	isSampled := name == status.CheckKubelets && len(o.Nodes) > status.MaxProbedNodes
	return isSampled || (name == status.CheckScheduling && o.holdsNodes)
}

// remedies returns the remedy of each finding, by the finding without its remedy.
func (o observation) remedies() map[plan.Finding]string {
	remedies := map[plan.Finding]string{}
	for _, f := range o.Findings {
		remedy := f.Remedy
		f.Remedy = ""
		remedies[f] = remedy
	}
	return remedies
}

// unknown returns the checks that could not be made, or whose results cannot be compared.
func (o observation) unknown() checkSet {
	set := checkSet{}
	for _, f := range o.Findings {
		if f.Reason == condition.HostUnreachable {
			set[everyCheck(f.Host)] = true
		}
	}

	for _, k := range o.Checks {
		if k.State == status.Unknown {
			set[checkID{name: k.Name, subject: anySubject}] = true
		}
	}

	// Kubelets are only sampled in a large cluster, and scheduling is affected by nodes that stay cordoned on purpose.
	for _, name := range []string{status.CheckKubelets, status.CheckScheduling} {
		if o.ignores(name) {
			set[checkID{name: name, subject: anySubject}] = true
		}
	}
	return set
}

// notPassed returns the checks that fail or are unknown. It includes all checks of a host that is new or whose node is
// unhealthy, because status does not report the other problems of such a host.
func (o observation) notPassed() checkSet {
	set := o.unknown()
	for _, h := range o.cluster.Hosts {
		if o.hosts[h.Name].Identity.Cluster == "" {
			set[everyCheck(h.Name)] = true
		}
	}
	for _, n := range o.Nodes {
		if n.State != status.Healthy {
			set[everyCheck(n.Name)] = true
		}
	}

	for k := range o.problems() {
		if !set.covers(k) {
			set[k] = true
		}
	}

	// Add unhealthy add-ons by their state, because status reports no finding for those that wait for a missing network
	// plugin.
	for _, a := range o.Addons {
		if a.State != status.Healthy && a.Reason != condition.NotFound {
			set[checkID{name: status.CheckAddons, subject: a.Title()}] = true
		}
	}
	return set
}

// regressions returns the checks that passed in the baseline and fail now. A known regression remains one for as long
// as its check cannot be made, so that excluding a host does not erase it.
func (b baseline) regressions(current observation) map[checkID]plan.Finding {
	regressed := map[checkID]plan.Finding{}
	for k, f := range current.problems() {
		ofClusterOrChangedHost := k.host == "" || b.changed[k.host]
		if ofClusterOrChangedHost && !b.excused.covers(k) {
			regressed[k] = f
		}
	}

	unknown := current.unknown()
	for k := range b.failed {
		if _, fails := regressed[k]; !fails && unknown.covers(k) {
			regressed[k] = plan.Finding{Host: k.host, Reason: condition.NotChecked,
				Message: "the check \"" + k.name + "\" failed after an earlier change, and cannot be repeated now"}
		}
	}
	return regressed
}
