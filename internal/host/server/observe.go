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

// Observe observes all steps, several at a time.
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

	o := resource.Observation{Resources: map[string]resource.Observed{}, Unhealthy: condition.Set{}}
	found := make([]resource.Observation, len(steps))
	looking, lookingCtx := errgroup.WithContext(ctx)
	looking.SetLimit(observers)
	for i, s := range steps {
		looking.Go(func() error {
			var err error
			found[i], err = a.observeStep(lookingCtx, env, s, boot)
			return err
		})
	}

	if err := looking.Wait(); ctx.Err() != nil {
		return nil, ctx.Err()
	} else if err != nil {
		return nil, explainError(err)
	}

	for _, f := range found {
		maps.Copy(o.Resources, f.Resources)
		maps.Copy(o.Unhealthy, f.Unhealthy)
	}

	if o.Removals, err = a.owned.Unwanted(wanted); err == nil {
		o.Running, err = a.running(o.Removals)
	}
	return &protocol.ObserveReply{Observation: o}, explainError(err)
}

// observeStep observes the resources of a step in order, and then runs its probes.
func (a *server) observeStep(ctx context.Context, env *resource.Env, s step,
	boot string) (resource.Observation, error) {
	o := resource.Observation{Resources: map[string]resource.Observed{}, Unhealthy: condition.Set{}}
	for _, each := range s.resources {
		if ctx.Err() != nil {
			return o, ctx.Err()
		}
		id := each.ID()
		seen, err := each.Observe(ctx, env)
		if err != nil {
			o.Resources[id.String()] = resource.Observed{State: resource.Unknown, Reason: err.Error()}
			continue
		}

		pending, err := a.owned.Pending(each, boot)
		if err != nil {
			return o, err
		}
		seen.Pending = pending

		// always reported, because the plan decides whether it is triggered
		_, triggered := each.(resource.Triggered)
		if triggered || len(pending) > 0 || seen.Note+seen.Warning+seen.Blocked != "" || len(each.Diff(seen)) > 0 {
			o.Resources[id.String()] = seen
		}
	}

	for id, why := range check(ctx, env, s.ensures) {
		o.Unhealthy[id] = why.why
	}
	return o, nil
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

// check runs all probes concurrently, because each mostly waits for a response.
func check(ctx context.Context, env *resource.Env, probes []resource.Probe) map[string]unhealthy {
	answers := make([]unhealthy, len(probes))
	var asking sync.WaitGroup
	for i, p := range probes {
		asking.Go(func() {
			why, err := p.Check(ctx, env)
			if err != nil {
				if !why.Failed() {
					why = condition.New(condition.NotChecked, p.ID().Name, err.Error())
				}
				why.Message = err.Error()
			}
			answers[i] = unhealthy{why, err != nil}
		})
	}

	asking.Wait()
	found := map[string]unhealthy{}
	for i, p := range probes {
		if answers[i] != (unhealthy{}) {
			found[p.ID().String()] = answers[i]
		}
	}
	return found
}

func (a *server) Check(ctx context.Context, r *protocol.CheckRequest) (*protocol.CheckReply, error) {
	probes, err := lists.TryMap(r.Probes, kinds.DecodeProbe)
	if err != nil {
		return nil, explainError(err)
	}
	reply := &protocol.CheckReply{Unhealthy: condition.Set{}}
	for id, u := range check(ctx, a.env(), probes) {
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
	var looking sync.WaitGroup
	for _, e := range r.Reports {
		report, err := kinds.DecodeReport(e)
		if err != nil {
			looking.Wait()
			return nil, explainError(err)
		}
		looking.Go(func() {
			value, err := report.Look(ctx, a.env())
			mu.Lock()
			defer mu.Unlock()
			reply.Found.Add(report.ID(), value, err)
		})
	}

	looking.Wait()
	reply.Found.Fit(protocol.MaxMessage - 1<<20) // leaves room for IDs and errors
	return &reply, ctx.Err()
}
