package doctor

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// planChecks converts the plan's problems and the changes that cannot be applied into checks. Without a plan, it still
// checks the clocks, the CIDRs and the kernel settings.
func (v *surveyResult) planChecks() []Check {
	if v.plan == nil {
		return v.checksWithoutPlan()
	}

	var blocked, unknown []Check
	for i := range v.plan.Steps {
		s := &v.plan.Steps[i]
		for _, r := range s.Blocked {
			blocked = append(blocked, remarkCheck(s, r, Fail, blockedReason(r), "cannot be applied"))
		}
		for _, r := range s.Unknown {
			unknown = append(unknown, remarkCheck(s, r, NotChecked, condition.NotChecked, "is in an unknown state"))
		}
	}

	list := append(problemChecks(v.plan.Problems), slices.Concat(blocked, unknown)...)
	applicable := !v.plan.Blocked() && len(blocked) == 0 && len(unknown) == 0
	onlyWarnings := !slices.ContainsFunc(list, func(c Check) bool { return c.Outcome != Warn })
	if applicable && onlyWarnings {
		list = append(list,
			Check{Name: checkPossible, Outcome: Pass, Value: "everything in the cluster file can be applied"})
	}
	return list
}

func (v *surveyResult) checksWithoutPlan() []Check {
	problems := timesync.Problems(timesync.Input{Context: component.Context{Cluster: v.cluster, Hosts: v.hosts}})
	problems = append(problems, assess.Overlaps(v.cluster, v.hosts)...)
	for _, h := range v.cluster.Hosts {
		problems = append(problems, hostprep.Overrides(v.cluster, h, v.hosts[h.Name])...)
	}
	c := fail(condition.NotChecked, v.noPlan,
		"Fix this first: swap, kernel features and host preparation cannot be checked without a plan")
	c[0].Name = checkPlan
	return append(problemChecks(problems), c...)
}

// blockedReason returns the reason to report for a resource that cannot be applied.
func blockedReason(r plan.Remark) condition.Reason {
	if drift := driftReason(r.Resource); drift == condition.KernelDrifted || drift == condition.BridgeBypassed {
		return condition.NotSupported
	}
	return condition.Blocked
}

// remarkCheck converts a remark about one of a step's resources into a check.
func remarkCheck(s *plan.StepChange, r plan.Remark, outcome Outcome, reason condition.Reason, problem string) Check {
	if s.Application != "" { // the cluster itself is not affected
		outcome = Warn
	}
	return Check{Name: checkPossible, Outcome: outcome, Finding: plan.Finding{
		Kind: condition.KindOf(driftReason(r.Resource)), Reason: reason, Host: s.Host,
		Remedy:  "Run \"kubewright plan\" for details",
		Message: fmt.Sprintf("%s: %s %s: %s", s.Name, kinds.Display(r.Resource), problem, r.Text),
	}}
}

// problemChecks converts the problems that need the user's attention into checks.
func problemChecks(problems []plan.Finding) []Check {
	var list []Check
	for _, p := range problems {
		p = p.ForStatus()
		// A problem without a severity needs no user action. Clock skew is reported even if apply will correct it.
		if p.Severity == plan.Note && p.Reason != condition.ClockSkew {
			continue
		}
		c := Check{Name: checkPrepared, Finding: p, Outcome: Warn}
		if p.Severity == plan.Error {
			c.Outcome = Fail
		}

		switch p.Reason {
		case condition.ClockSkew, condition.NoTimeSync:
			c.Name = checkClock
		case condition.LookupFailed: // the check of name servers reports this for each host
			continue
		case condition.Deprecated: // see deprecationChecks
			continue
		case condition.PortInUse:
			c.Name = checkPorts
		case condition.NetworkOverlap:
			c.Name = checkOverlap
		case condition.KernelOverridden:
			c.Name = checkOverride
		}

		if p.Application != "" { // the problem blocks only one of the user's applications, not the cluster
			c.Name = checkPossible
			c.Outcome = Warn
		}
		c.Severity = plan.Note // a check has an outcome instead of a severity
		list = append(list, c)
	}
	return list
}

// deprecationChecks returns a warning for each deprecated feature in use. A diagnosis omits them, because a feature
// that still works is not the cause of a fault.
func (v *surveyResult) deprecationChecks() (list []Check) {
	if v.plan == nil {
		return nil
	}
	for _, p := range v.plan.Problems {
		if p.Reason == condition.Deprecated {
			list = append(list, Check{Name: checkDeprecated, Finding: p, Outcome: Warn})
		}
	}
	return list
}
