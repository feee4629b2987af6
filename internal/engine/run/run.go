// Package run executes a plan. Each step starts as soon as its conditions hold, groups limit how many hosts are
// disrupted at a time, transient failures are retried, and an interrupt lets running steps finish. The package also
// acquires a run's locks. It does not know how hosts are connected or what the steps are for.
//
// rules.go lists why a step waits, and turn.go shows in which order a host is changed. Both use the record in host.go.
package run

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Host is a machine on which steps run. It is implemented by agent.Client.
type Host interface {
	Apply(ctx context.Context, s plan.Step, progress func(agent.Progress)) error
	Remove(ctx context.Context, ids []resource.ID, progress func(agent.Progress)) error
	Check(ctx context.Context, probes []resource.Probe) (condition.Set, error)
	// Reset removes everything that Kubewright installed on the host, including its own records.
	Reset(ctx context.Context, progress func(agent.Progress)) error
	// ResetWithData is like Reset, but also deletes etcd data that was not released.
	ResetWithData(ctx context.Context, progress func(agent.Progress)) error
	// Finish makes running calls return after their current resource.
	Finish()
}

// Options configures a run.
type Options struct {
	// Host connects to a host, or reconnects if the connection was lost, and acquires its lock. An error means that the
	// host cannot be used. The context is canceled when the run is interrupted, but the returned Host stays usable.
	Host func(ctx context.Context, name string) (Host, error)
	// Network tells which failures may be due to the workstation's network. The default is NoPauses.
	Network Network
	// Prover, if not nil, tests each host after the steps that take turns in disruption groups.
	Prover Prover
	// Turns, if not nil, makes the run follow the plan's Pacing.
	Turns Turns
	// LeaseHolders, if not nil, returns the hosts of the leading controller manager and scheduler. It is called only if
	// the plan restarts replicas on several hosts.
	LeaseHolders func(context.Context) []string
	// Events receives the run's events.
	Events event.Sink
	// Waits, if not nil, is called with the hosts that are waiting and what they wait for, whenever that may have
	// changed but at most a few times per second. It must not block for long. Waits are not events: they follow from
	// the plan and the finished steps, and there can be thousands.
	Waits func([]Wait)
	// Announce, if not nil, receives the plan before its first event.
	Announce func(*plan.Plan)
	// BeforeJoinToken, if not nil, is called before a step applies the join token on a host.
	BeforeJoinToken func(host string, api kubeapi.API)
	// Closing Interrupt makes the run finish the running steps and start no new ones.
	Interrupt <-chan struct{}
	// Parallel is the maximum number of steps that run at once. The default is 128.
	Parallel int
	// HealthyWithin is the timeout for a step's probes to pass. The default is 3 minutes.
	HealthyWithin time.Duration
	// HealthyFor is how long a previously healthy host must stay healthy after a disruptive step before the step is
	// done and the next host in its group may be disrupted. The default is 12 seconds: the kubelet and systemd restart
	// a crashed process after 10, and a crash-looping process looks healthy while it runs.
	HealthyFor time.Duration
	// Broken lists, by disruption group, the hosts that failed in an earlier run. It comes from Result.Broken.
	Broken map[string][]string
	// Rollback is true if the plan returns to the last healthy state. Hosts that an earlier command broke still go
	// first, but do not stop the others if they stay broken.
	Rollback bool
	// Attempts is the maximum number of consecutive attempts at a step that lose the connection without making
	// progress. The default is 5.
	Attempts int
	// TransientFor is how long a step is retried after a resource.TransientError. The default is 10 minutes, because
	// unattended upgrades can hold the package manager's lock for several minutes.
	TransientFor time.Duration
}

// Failure is a step that failed or was skipped, with its error.
type Failure struct {
	Step plan.StepID
	Err  error
}

// Result is the outcome of a run.
type Result struct {
	// Done is the number of steps that made a change, or that waited successfully for a failing probe to pass.
	Done int
	// Completed holds the steps that Done counts.
	Completed map[plan.StepID]bool
	// Failed lists the steps that failed or could not be attempted, in the order of failure. It omits the steps of
	// hosts that the plan already reports as unreachable or blocked.
	Failed []Failure
	// Skipped lists the steps that did not start because of other steps. Each error names the step that failed first
	// and wraps its error.
	Skipped []Failure
	// Interrupted reports whether steps remain because the run was interrupted.
	Interrupted bool
	// Broken lists, by disruption group, the hosts that did not recover from a disruption in this run or an earlier
	// one. The rollout stops when their number reaches the group's StopAfter limit.
	Broken map[string][]string
}

// Run executes a plan. Failed steps are reported in the result; the error is non-nil only if ctx is done.
func Run(ctx context.Context, p *plan.Plan, o Options) (Result, error) {
	if o.Parallel == 0 {
		o.Parallel = 128
	}
	if o.HealthyWithin == 0 {
		o.HealthyWithin = 3 * time.Minute
	}
	if o.HealthyFor == 0 {
		o.HealthyFor = timing.Hold
	}

	if o.Attempts == 0 {
		o.Attempts = 5
	}
	if o.TransientFor == 0 {
		o.TransientFor = 10 * time.Minute
	}
	if o.Announce != nil {
		o.Announce(p)
	}
	if o.Network == nil {
		o.Network = NoPauses{}
	}

	e := newExecution(p, o)
	e.result.Completed = map[plan.StepID]bool{}
	e.tokenChecked.Store(time.Now().UnixNano())
	if o.LeaseHolders != nil && e.leader.ordersReplicas() {
		e.leader.leaseHolders = o.LeaseHolders(ctx)
	}
	err := e.run(ctx)
	e.result.Broken = map[string][]string{}

	for name, g := range e.groups {
		if len(g.failed) > 0 {
			e.result.Broken[name] = slices.Sorted(maps.Keys(g.failed))
		}
	}
	return e.result, err
}
