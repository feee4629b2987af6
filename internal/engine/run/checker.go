package run

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Checker records what works before a change, and finds out whether it works again afterwards. The scheduler decides
// when. Its methods are called concurrently.
type Checker interface {
	Drains
	// Covers reports whether changes to a host are checked.
	Covers(host string) bool
	// Planned receives each plan that describes whole hosts, before it runs.
	Planned(*plan.Plan)
	// Pending returns the checks that have not passed, also those of earlier commands. A host has at most one.
	Pending() []Check
	// Begin stores the baseline of a host, unless its check is already pending. It never prevents the change.
	Begin(ctx context.Context, host string, c Change)
	// Run compares the present with a baseline. The check stays pending if it fails, or if ctx is canceled.
	Run(context.Context, Check) Verdict
}

// CheckKind states what a check compares.
type CheckKind int

// The kinds of checks. A changed host first has a HostCheck, which becomes a WorkloadsCheck when it passes.
const (
	// HostCheck covers the login, the node and a test Pod. It precedes the uncordon.
	HostCheck CheckKind = iota
	// WorkloadsCheck covers the Pods that stayed on a host, its DaemonSets and the workloads that were evicted from
	// it. It follows the uncordon, because they may need the node.
	WorkloadsCheck
	// ClusterCheck covers a new Deployment and Service. It precedes the first drain.
	ClusterCheck
	// TrialCheck tries a change on a copy, before the step that would apply it to all replicas at once.
	TrialCheck
)

// CheckState is the state of a pending check. One that passes is removed.
type CheckState int

// The states.
const (
	// Changing means that the baseline is stored, and that the moment for the check has not come.
	Changing CheckState = iota
	// Due means that the check starts as soon as no step changes its host.
	Due
	Running
	Failed
)

// Check is a comparison with a baseline that has not passed yet.
type Check struct {
	Kind CheckKind
	// Host is empty for a ClusterCheck and a TrialCheck.
	Host string
	// Steps holds the keys of the steps that the check can hold back. For a host, they are the steps that changed it.
	Steps []plan.Key
	State CheckState
	// Failure is the regression that an earlier run found, if any. Reported is true if that run was an earlier round
	// of this command.
	Failure  condition.Condition
	Reported bool
	// Canary is true if no other host of the group had passed with the same change.
	Canary bool
	// Evicted is true if workloads that left the host are not known to be back.
	Evicted bool
	// Corrected lists the steps that an earlier rollback has changed on the host since the regression.
	Corrected []plan.Key

	// The scheduler sets the remaining fields.

	// Settings lists the changed resources that must still be in effect after the test Pod.
	Settings []resource.Resource
	// SettledAt is the time since which no step has changed the host, and its restarted services have been healthy. It
	// precedes the check by the time for which they had to stay so. It is zero if this run has not changed the host.
	SettledAt time.Time
	// Step is the step that waits for the verdict, if any: the uncordon of a WorkloadsCheck, or the step that a
	// ClusterCheck or a TrialCheck precedes.
	Step *plan.StepChange
}

// Verdict is the result of a check.
type Verdict struct {
	// Err is nil unless something that worked before no longer does.
	Err error
	// PodRan is true if a test Pod has shown that the host works.
	PodRan bool
	// LostWorkloads is true if the error concerns evicted workloads.
	LostWorkloads bool
}

// Change describes a step to a Checker.
type Change struct {
	Step plan.Key
	// Resources names all that the step changes, and Settings those that Check.Settings will hold.
	Resources, Settings []string
	// Canary is true if no host of the step's group has passed yet.
	Canary bool
}

// CheckStep names a check in events and failures.
const CheckStep = "test after the change"

// StepID names the check in events and failures.
func (c Check) StepID() plan.StepID {
	if c.Host == "" {
		return plan.StepID{Host: "cluster", Name: CheckStep}
	}
	return plan.StepID{Host: c.Host, Name: CheckStep}
}
