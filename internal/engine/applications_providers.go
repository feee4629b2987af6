package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// applyProviders runs the cluster's steps that need no provider, and then the providers, even if some of those steps
// failed. It returns the cluster's error. If the providers are up to date and ready, it does nothing.
func (r *applicationRun) applyProviders(ctx context.Context) (clusterErr error) {
	x := r.x
	unfinishedSteps := unfinished(r.firstPlan)
	pending := func(s plan.Step) bool { return unfinishedSteps[s.StepID] != nil || s.Unavailable() }
	if !x.mayPostpone() || !slices.ContainsFunc(r.providers().Steps, pending) {
		return nil
	}
	clusterErr = x.convergeBefore(ctx, func(s plan.Step) bool { return len(x.latest.held.awaited[s.StepID]) > 0 })
	if r.mayRun(ctx, clusterErr) {
		r.failures, r.err = r.runRounds(ctx, r.providers, true, clusterErr)
	}
	return clusterErr
}

// providers returns the application steps that the cluster requires, directly or indirectly, with their findings.
func (r *applicationRun) providers() heldBack {
	held := r.x.heldBack()
	awaited := slices.Concat(slices.Collect(maps.Values(r.x.latest.held.awaited))...)
	required := plan.NewGraph(held.Steps).WithPrerequisites(awaited...)
	names := map[string]bool{}
	held.Steps = lists.Filter(held.Steps, func(s plan.Step) bool { return required[s.StepID] })
	for _, s := range held.Steps {
		names[s.Application] = true
	}
	held.Findings = lists.Filter(held.Findings, func(f plan.Finding) bool { return names[f.Application] })
	return held
}

// changedProviders names the entries that the cluster requires, and that this apply has changed.
func (r *applicationRun) changedProviders() (names []string) {
	for _, s := range r.providers().Steps {
		if appliesEntry(s) && r.started[s.StepID] {
			names = append(names, s.Name)
		}
	}
	return names
}

// suspectProviders adds the changed providers to the error of an unhealthy cluster. A wrong value often leaves the
// provider ready, so the error would name only its victim, such as CoreDNS.
func (r *applicationRun) suspectProviders(clusterErr error) error {
	if clusterErr == nil || !r.x.onlyUnhealthy {
		return clusterErr
	}
	if names := r.changedProviders(); len(names) > 0 {
		return fmt.Errorf("%w\nThis run changed %s, which the cluster depends on. If that change is the cause, "+
			"correct it and apply again", clusterErr, strings.Join(names, ", "))
	}
	return clusterErr
}

// failedByProviders returns the cluster's steps that require a provider which failed. A provider that could not even
// start, for example because its repository is down, has changed nothing. It fails only a step that has work.
func (r *applicationRun) failedByProviders() map[plan.StepID]error {
	failed := map[plan.StepID]error{}
	pending := unfinished(r.x.latest.plan)
	for step, providers := range r.x.latest.held.awaited {
		for _, id := range providers {
			if _, started := r.started[id]; r.ended[id] != nil && (started || pending[step] != nil) {
				failed[step] = fmt.Errorf("%s failed", id.Name)
			}
		}
	}
	return failed
}

// verifyBeforeDrains tests the hosts if a provider has changed and nodes are about to be drained. A provider can be
// ready although the Pods that replace the evicted ones would not work. A run.ClusterProof covers the
// cluster.
func (r *applicationRun) verifyBeforeDrains(ctx context.Context) error {
	if len(r.changedProviders()) == 0 || !r.x.mayPostpone() || len(r.failedByProviders()) > 0 ||
		!slices.ContainsFunc(r.x.latest.plan.Graph, plan.Step.Drains) {
		return nil
	}
	if err := r.x.convergeBefore(ctx, plan.Step.Drains); err != nil {
		return err
	}
	if err := r.x.verifyHosts(ctx); err != nil {
		return fmt.Errorf("apply stopped before it drained nodes: %w", err)
	}
	return nil
}
