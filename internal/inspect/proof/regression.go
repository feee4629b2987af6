package proof

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// RegressionError reports that something which worked on a host fails since a change.
type RegressionError struct {
	Host string
	facts.PendingProof
	// lost is set if the host is unreachable now.
	lost error
	// reverted is true if a setting has changed back, and recurs if it did so again after the user accepted that.
	reverted, recurs bool
}

// Error describes the regression, followed by the remedies that fit its cause, one on each line.
func (e *RegressionError) Error() string {
	if errors.Is(e.lost, errNotTheHost) {
		return e.summary() + "\n    Check this workstation's keys, network and bastion, then run the command again"
	}
	if e.recurs {
		return e.summary() + "\n    Remove the setting from the cluster file, or from the other program"
	}

	lines := []string{e.summary()}
	if len(e.Resources) > 0 {
		lines = append(lines, "Changed: "+strings.Join(lists.Map(e.Resources, kinds.DisplayKey), ", "))
	}
	if namespace, pod, namesPod := strings.Cut(e.Failure.Subject, "/"); namesPod &&
		e.Failure.Reason == condition.Crashed {
		lines = append(lines, fmt.Sprintf(`If you repair the host by hand, also run "kubectl -n %s delete pod %s"`,
			namespace, pod))
	}
	if (e.lost != nil && !e.isSkipped()) || e.Failure.Reason == condition.LoginFailed {
		lines = append(lines, "Restore SSH access to "+e.Host+", for example from its console")
	}
	return strings.Join(append(lines, "If the change is not the cause, continue with "+
		condition.RegressionFlag(e.Host)), "\n    ")
}

func (e *RegressionError) Unwrap() error { return e.lost }

// isSkipped reports whether the host was not tested because the run leaves it out. It may well be reachable.
func (e *RegressionError) isSkipped() bool { return errors.Is(e.lost, run.ErrHostSkipped) }

func (e *RegressionError) summary() string {
	if errors.Is(e.lost, errNotTheHost) {
		return "after " + changeOf(e.PendingProof) + ", " + e.lost.Error()
	}
	if !e.Failure.Failed() && e.isSkipped() {
		return "the host is skipped, and has not passed its test since " + changeOf(e.PendingProof)
	}
	if !e.Failure.Failed() {
		return "the host is unreachable since " + changeOf(e.PendingProof)
	}
	return "since " + changeOf(e.PendingProof) + ", " + e.Failure.Message
}

func changeOf(p facts.PendingProof) string {
	var names []string
	for _, step := range p.Steps {
		names = append(names, fmt.Sprintf("%q", stepname.Display(step)))
	}
	return words.Plural(len(names), "the step ", "the steps ") + words.List(names, 5)
}

// Findings returns a finding for each host that failed its last test, and for the cluster if it did.
func Findings(c *cluster.Cluster, hosts map[string]facts.Host) (findings []plan.Finding) {
	pending := Stored(c, hosts).Pending
	for _, host := range slices.Sorted(maps.Keys(pending)) {
		if p := pending[host]; p.Failure.Failed() {
			findings = append(findings, plan.Finding{Host: host, Severity: plan.Risky, Reason: condition.Regression,
				Message: "a rollout stopped at this host: after " + changeOf(p) + ", " + p.Failure.Message,
				Remedy:  `Correct the cluster file or the host; "kubewright apply" then tests the host again`})
		}
	}

	evictions := Stored(c, hosts).Evictions
	for _, host := range slices.Sorted(maps.Keys(evictions)) {
		if failure := evictions[host].Failure; failure != "" {
			findings = append(findings, plan.Finding{Host: host, Severity: plan.Risky, Reason: condition.Regression,
				Message: "a rollout stopped at this host: after its drain, " + failure,
				Remedy:  `Repair the workload; "kubewright apply" then checks it again`})
		}
	}
	return append(findings, clusterFindings(Stored(c, hosts).Cluster)...)
}
