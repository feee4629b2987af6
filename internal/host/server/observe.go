package server

import (
	"cmp"
	"context"
	"maps"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// observers is the number of steps that are observed concurrently. Observing mostly waits for disks and other services;
// a higher number would starve the workloads on a small host.
const observers = 4

// Observe observes the resources and runs the probes of all steps, several steps at a time. The reply also lists the
// recorded resources that no step wants any more, and which of those removals stop something that runs.
func (a *server) Observe(ctx context.Context, r *protocol.ObserveRequest) (*protocol.ObserveReply, error) {
	env := a.env()
	env.ShareReads()
	boot, err := resource.BootID(env)
	if err != nil {
		return nil, explainError(err)
	}

	wanted := map[resource.ID]bool{}
	var steps []step
	for _, spec := range r.Steps {
		s, err := decodeStep(spec)
		if err != nil {
			return nil, explainError(err)
		}
		steps = append(steps, s)
		for _, each := range s.resources {
			wanted[each.ID()] = true
		}
	}

	merged := resource.Observation{Resources: map[string]resource.Observed{}, Unhealthy: condition.Set{}}
	byStep := make([]resource.Observation, len(steps))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(observers)
	for i, s := range steps {
		group.Go(func() error {
			var err error
			byStep[i], err = a.observeStep(groupCtx, env, s, boot)
			return err
		})
	}

	err = group.Wait()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, explainError(err)
	}

	for _, observation := range byStep {
		maps.Copy(merged.Resources, observation.Resources)
		maps.Copy(merged.Unhealthy, observation.Unhealthy)
	}

	merged.Removals, err = a.owned.Unwanted(wanted)
	if err == nil {
		merged.Running, err = a.disruptiveRemovals(merged.Removals)
	}
	return &protocol.ObserveReply{Observation: merged}, explainError(err)
}

// observeStep observes the resources of a step in order, and then runs its probes. The result omits most resources that
// are in the desired state. A resource that cannot be observed has the state Unknown.
func (a *server) observeStep(ctx context.Context, env *resource.Env, s step,
	boot string) (resource.Observation, error) {
	result := resource.Observation{Resources: map[string]resource.Observed{}, Unhealthy: condition.Set{}}
	for _, res := range s.resources {
		if ctx.Err() != nil {
			return result, ctx.Err()
		}
		id := res.ID()
		observed, err := res.Observe(ctx, env)
		if err != nil {
			result.Resources[id.String()] = resource.Observed{State: resource.Unknown, Reason: err.Error()}
			continue
		}

		pending, err := a.owned.Pending(res, boot)
		if err != nil {
			return result, err
		}
		observed.Pending = pending

		differs := len(res.Diff(observed)) > 0
		if !differs && observed.Blocked == "" {
			a.refreshRecord(ctx, env, res, observed)
		}

		// A resource that reacts to others is always reported, because the plan decides from its state whether it does.
		_, triggered := res.(resource.Triggered)
		_, downstream := res.(resource.Downstream)
		hasRemark := observed.Note+observed.Warning+observed.Blocked != ""
		if triggered || downstream || len(pending) > 0 || hasRemark || differs {
			result.Resources[id.String()] = observed
		}
	}

	for id, failure := range runProbes(ctx, env, s.ensures) {
		result.Unhealthy[id] = failure.why
	}
	return result, nil
}

type step struct {
	resources []resource.Resource
	ensures   []resource.Probe
}

func decodeStep(spec protocol.StepSpec) (step, error) {
	resources, err := lists.TryMap(spec.Resources, kinds.Decode)
	probes, probesErr := lists.TryMap(spec.Ensures, kinds.DecodeProbe)
	return step{resources: resources, ensures: probes}, cmp.Or(err, probesErr)
}

type unhealthy struct {
	why      condition.Condition
	hopeless bool
}

// runProbes runs all probes concurrently, because each mostly waits for a response. It returns the failures by probe
// ID. A probe that returns an error is hopeless: waiting will not help.
func runProbes(ctx context.Context, env *resource.Env, probes []resource.Probe) map[string]unhealthy {
	answers := make([]unhealthy, len(probes))
	var checks sync.WaitGroup
	for i, p := range probes {
		checks.Go(func() {
			why, err := p.Check(ctx, env)
			if err != nil {
				if !why.Failed() {
					why = condition.New(condition.NotChecked, p.ID().Name, err.Error())
				}
				why.Message = err.Error()
			}
			answers[i] = unhealthy{why: why, hopeless: err != nil}
		})
	}

	checks.Wait()
	failures := map[string]unhealthy{}
	for i, p := range probes {
		if answers[i] != (unhealthy{}) {
			failures[p.ID().String()] = answers[i]
		}
	}
	return failures
}

// Check runs probes once. It reports those that fail, and which of them cannot recover by waiting.
func (a *server) Check(ctx context.Context, r *protocol.CheckRequest) (*protocol.CheckReply, error) {
	probes, err := lists.TryMap(r.Probes, kinds.DecodeProbe)
	if err != nil {
		return nil, explainError(err)
	}
	reply := &protocol.CheckReply{Unhealthy: condition.Set{}}
	for id, u := range runProbes(ctx, a.env(), probes) {
		reply.Unhealthy[id] = u.why
		if u.hopeless {
			reply.Hopeless = append(reply.Hopeless, id)
		}
	}
	return reply, nil
}

// Look collects all reports concurrently, so that one unresponsive service does not delay the others.
func (a *server) Look(ctx context.Context, r *protocol.LookRequest) (*protocol.LookReply, error) {
	var reply protocol.LookReply
	var mu sync.Mutex
	var collecting sync.WaitGroup
	for _, encoded := range r.Reports {
		report, err := kinds.DecodeReport(encoded)
		if err != nil {
			collecting.Wait()
			return nil, explainError(err)
		}
		collecting.Go(func() {
			value, err := kinds.Look(ctx, a.env(), report)
			mu.Lock()
			defer mu.Unlock()
			reply.Found.Add(report.ID(), value, err)
		})
	}

	collecting.Wait()
	reply.Found.Fit(protocol.MaxMessage - 1<<20) // leaves room for IDs and errors
	return &reply, ctx.Err()
}
