package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// observeTime limits the observation of one application, in which every dry run may wait for a webhook.
	// Resources have shorter limits of their own, with better messages.
	observeTime = 4 * time.Minute
	// previewTime limits the observation of all applications for the first plan, which delays the cluster.
	previewTime = 5 * time.Minute
	// maxObservers is the number of applications that are observed at a time.
	maxObservers = 8
)

// planApplications returns the applications' part of the first plan, which the user confirms with the cluster's.
func (x *execution) planApplications(ctx context.Context) *plan.Plan {
	ctx, cancel := context.WithTimeoutCause(ctx, previewTime,
		fmt.Errorf("manifests and charts took more than %s to compare; \"kubewright status\" reports webhooks that "+
			"do not respond", previewTime))
	defer cancel()
	p, _ := x.observeApplications(ctx, x.heldBack(), nil)
	return p
}

// observeApplications observes the application steps that have not ended, and reports whether one of their hosts was
// lost. It makes one request for each step name, so that an error concerns only those steps.
func (x *execution) observeApplications(ctx context.Context, held heldBack, ended map[plan.StepID]error,
) (p *plan.Plan, hostLost bool) {
	byName := map[string][]plan.Step{}
	for _, s := range held.Steps {
		_, hasEnded := ended[s.StepID]
		// The resources that a step replaces are found by observing that step, and are removed after it has ended.
		mayHaveWork := !hasEnded || len(s.Replaces) > 0
		observable := len(s.Resources)+len(s.Ensures) > 0
		if mayHaveWork && observable {
			byName[s.Name] = append(byName[s.Name], s)
		}
	}

	differences := map[plan.StepID]plan.Difference{}
	var mu sync.Mutex
	var observers errgroup.Group
	observers.SetLimit(maxObservers)
	for _, steps := range byName {
		observers.Go(func() error {
			resumed := cmp.Or[run.Network](x.loop.Steps.Network, run.NoPauses{}).WatchPauses()
			observed, failed := x.observeSteps(ctx, steps)
			// The run pauses while all hosts are unreachable. A failure during a pause says nothing about the host, so
			// observe again once the run has resumed.
			for len(observed) < len(steps) && resumed(ctx) {
				observed, failed = x.observeSteps(ctx, steps)
			}

			mu.Lock()
			defer mu.Unlock()
			for _, s := range steps {
				d, ok := observed[s.Host]
				if !ok {
					d = unobserved(s, failed[s.Host])
					hostLost = hostLost || agent.IsLost(failed[s.Host])
				}
				differences[s.StepID] = d
			}
			return nil
		})
	}

	_ = observers.Wait() // the plan reports the errors
	p = plan.OfApplications(held.Steps, held.Findings, differences)
	limitCustomResourceWaits(p)
	return p, hostLost
}

// observeSteps returns, by host, how each host differs from its step, and an error for the hosts that have no such
// result. The steps have the same name, so each host has one. Only the orphans that a step replaces are removed.
func (x *execution) observeSteps(ctx context.Context, steps []plan.Step) (map[string]plan.Difference,
	map[string]error) {
	timeoutCtx, cancel := context.WithTimeoutCause(ctx, observeTime,
		fmt.Errorf("no result within %s; \"kubewright status\" reports webhooks that do not respond",
			observeTime))
	defer cancel()

	byHost := plan.IndexByHost(steps)
	hosts := byHost.Hosts()
	differences, failed, err := x.compare(timeoutCtx, steps, hosts,
		func(host string, unmentioned []resource.ID) []resource.ID {
			return slices.DeleteFunc(slices.Clone(unmentioned), func(id resource.ID) bool {
				return !slices.Contains(byHost.Of(host)[0].Replaces, id) || x.heldBack().wants(host, id)
			})
		})

	// Give each host a cause in case its result is missing. The timeout explains more than the errors that follow from
	// it.
	for _, host := range hosts {
		if timeoutCtx.Err() != nil {
			failed[host] = context.Cause(timeoutCtx)
		} else if failed[host] == nil {
			failed[host] = err
		}
	}
	return differences, failed
}

// unobserved returns the difference of a step whose observation failed as a whole.
func unobserved(s plan.Step, err error) plan.Difference {
	o := resource.Observation{Resources: map[string]resource.Observed{}, Unhealthy: condition.Set{}}
	for _, r := range s.Resources {
		o.Resources[r.ID().String()] = resource.Observed{State: resource.Unknown, Reason: fmt.Sprint(err)}
	}
	if len(s.Resources) == 0 {
		o.Unhealthy[s.Ensures[0].ID().String()] = condition.New(condition.NotChecked, s.Name, fmt.Sprint(err))
	}
	return new(plan.Comparison).Compare([]plan.Step{s}, o)
}
