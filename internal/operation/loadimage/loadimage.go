// Package loadimage loads the images of a user's archive onto nodes. It needs neither a bundle nor the Kubernetes API.
package loadimage

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle/content"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
)

// reportTime limits how long a host may take to read its records.
const reportTime = time.Minute

// Load describes the images to load, and the nodes that get them.
type Load struct {
	// Images must have their blobs in the session's engine.Options.Blobs.
	Images []content.ArchivedImage
	Hosts  []v1alpha1.Host
}

// Run takes the locks and loads the images. A host's failure is part of the result, and does not stop the other hosts.
func (l Load) Run(ctx context.Context, s *engine.Session) (Result, error) {
	result, err := l.run(ctx, s)
	return result, s.FinalError(ctx, err)
}

func (l Load) run(ctx context.Context, s *engine.Session) (Result, error) {
	if err := s.Lock(ctx); err != nil {
		return Result{}, err
	}
	snapshot, err := s.Snapshot(ctx, engine.Needs{})
	if err != nil {
		return Result{}, err
	}
	managed, failures := queryManaged(ctx, s, snapshot)
	d, err := l.decide(snapshot, managed, failures)
	if err != nil {
		return Result{}, err
	}

	// The loop gives up if any host cannot be observed, so it gets only the hosts that can.
	pending, err := d.observe(ctx, s)
	if err != nil {
		return Result{}, err
	}
	if len(pending) > 0 {
		_, err = s.Run(ctx, pending, engine.Hooks{})
	}
	failed := engine.FailedSteps(err)
	if err != nil && len(failed) == 0 {
		return Result{}, err
	}
	for _, f := range failed {
		d.outcomes[f.Step.Host] = failure(f.Step.Cause(f.Err.Error()))
	}
	return d.result(l.Hosts), ctx.Err()
}

// queryManaged returns the images that apply maintains on each reachable host, or else the host's error. It also
// queries the hosts that are not selected, because each role has only some of the cluster's images.
func queryManaged(ctx context.Context, s *engine.Session, snapshot engine.Snapshot) (
	managed map[string]collected.Managed, failures map[string]error) {
	managed = map[string]collected.Managed{}
	failures = map[string]error{}

	var mu sync.Mutex
	_ = s.Fleet().Each(ctx, func(host string) { // after an interrupt, the next call fails
		if _, reachable := snapshot.Hosts[host]; !reachable {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, reportTime)
		defer cancel()
		var m collected.Managed
		err := s.Fleet().Query(ctx, host, collected.ManagedReport{}, &m)
		mu.Lock()
		defer mu.Unlock()
		managed[host] = m
		failures[host] = err
	})
	return managed, failures
}

// observe sets the outcome of each host that has a step, and returns the steps with changes. Those hosts count as
// loaded unless their steps fail.
func (d decision) observe(ctx context.Context, s *engine.Session) (pending steps, err error) {
	var hosts []string
	stepOf := map[string]plan.Step{}
	for _, step := range d.steps {
		hosts = append(hosts, step.Host)
		stepOf[step.Host] = step
	}

	var mu sync.Mutex
	err = s.Observe(ctx, d.steps, hosts, func(host string, o resource.Observation, err error) {
		mu.Lock()
		defer mu.Unlock()
		d.outcomes[host] = expectedOutcome(stepOf[host].Resources[0], o, err)
	})
	for _, step := range d.steps {
		if d.outcomes[step.Host].Status == Loaded {
			pending = append(pending, step)
		}
	}
	return pending, errors.Join(err, ctx.Err())
}

// expectedOutcome returns a host's outcome, given the observation of its resource or the error of that observation.
func expectedOutcome(r resource.Resource, observation resource.Observation, err error) Outcome {
	o, reported := observation.Resources[r.ID().String()] // an agent omits a resource that is in its desired state
	switch {
	case err != nil:
		return failure(err.Error())
	case o.State == resource.Unknown:
		return failure(fmt.Sprintf("cannot list the images: %s", o.Reason))
	case o.Blocked != "":
		return failure(o.Blocked)
	case !reported || len(r.Diff(o)) == 0:
		return Outcome{Status: Unchanged}
	}
	return Outcome{Status: Loaded}
}

// steps is the operation that runs these steps once.
type steps []plan.Step

// Needs implements engine.Operation.
func (steps) Needs() engine.Needs { return engine.Needs{} }

// Next implements engine.Operation.
func (s steps) Next(engine.Snapshot) (engine.Round, error) { return engine.Round{Steps: s}, nil }
