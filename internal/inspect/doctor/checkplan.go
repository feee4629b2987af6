package doctor

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/component/preflight"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// planChecks converts the plan's problems and the changes that cannot be applied into checks. Without a plan, it still
// checks the clocks, the CIDRs and the kernel settings.
func (v *surveyResult) planChecks() []Check {
	if v.plan == nil {
		problems := timesync.Problems(timesync.Input{Context: component.Context{Cluster: v.cluster, Hosts: v.hosts}})
		problems = append(problems, preflight.Overlaps(v.cluster, v.hosts)...)
		for _, h := range v.cluster.Hosts {
			problems = append(problems, hostprep.Overrides(v.cluster, h, v.hosts[h.Name])...)
		}
		c := fail(condition.NotChecked, "", 0, v.noPlan,
			"Fix this first: swap, kernel features and host preparation cannot be checked without a plan")
		c[0].Name = checkPlan
		return append(problemChecks(problems), c...)
	}

	list := problemChecks(v.plan.Problems)
	applicable := !v.plan.Blocked()
	remarks := func(of func(*plan.StepChange) []plan.Remark, o Outcome, general condition.Reason, what string) {
		for i := range v.plan.Steps {
			s := &v.plan.Steps[i]
			for _, r := range of(s) {
				outcome := o
				reason := general
				drift := driftReason(r.Resource)
				if o == Fail && (drift == condition.KernelDrifted || drift == condition.BridgeBypassed) {
					reason = condition.NotSupported
				}

				applicable = false
				if s.Application != "" { // the cluster itself is not affected
					outcome = Warn
				}
				list = append(list, Check{Name: checkPossible, Outcome: outcome, Finding: plan.Finding{
					Kind: condition.KindOf(drift), Reason: reason, Host: s.Host,
					Remedy:  "Run \"kubewright plan\" for details",
					Message: fmt.Sprintf("%s: %s %s: %s", s.Name, r.Resource, what, r.Text),
				}})
			}
		}
	}

	remarks(func(s *plan.StepChange) []plan.Remark { return s.Blocked }, Fail, condition.Blocked, "cannot be applied")
	remarks(func(s *plan.StepChange) []plan.Remark { return s.Unknown }, NotChecked, condition.NotChecked,
		"is in an unknown state")
	if applicable && !slices.ContainsFunc(list, func(c Check) bool { return c.Outcome != Warn }) {
		list = append(list,
			Check{Name: checkPossible, Outcome: Pass, Value: "everything in the cluster file can be applied"})
	}
	return list
}

// problemChecks converts the problems that need the user's attention into checks.
func problemChecks(problems []plan.Finding) []Check {
	var list []Check
	for _, p := range problems {
		p = p.WithSeverity()
		if p.Severity == "" && p.Reason != condition.ClockSkew { // report clock skew even if apply will correct it
			continue
		}
		c := Check{Name: checkPrepared, Finding: p, Outcome: Warn}
		if p.Severity == plan.SeverityError {
			c.Outcome = Fail
		}

		switch p.Reason {
		case condition.ClockSkew, condition.NoTimeSync:
			c.Name = checkClock
		case condition.LookupFailed: // the check of name servers reports this for each host
			continue
		case condition.PortInUse:
			c.Name = checkPorts
		case condition.NetworkOverlap:
			c.Name = checkOverlap
		case condition.KernelOverridden:
			c.Name = checkOverride
		}

		if p.Application != "" { // the cluster itself is not affected
			c.Name = checkPossible
			c.Outcome = Warn
		}
		c.Severity = "" // a check has an outcome instead of a severity
		list = append(list, c)
	}
	return list
}
