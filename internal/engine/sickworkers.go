package engine

import (
	"context"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// Sick describes the workers that are unreachable or NotReady, through no fault of an unfinished rollout.
type Sick struct {
	Workers facts.Skipped
	// Tolerated is true if the user allows that many to be skipped.
	Tolerated bool
	// Repairable is true if the operation's steps could repair them.
	Repairable bool
}

// skipSick skips the workers that the first snapshot shows as unreachable or NotReady, if the user allows that many to
// be skipped. It lists in x.repairing the workers that the plan may repair, and does not skip those. Workers that fail
// later are never skipped, because the run may have broken them.
func (x *execution) skipSick(ctx context.Context) error {
	findSick := x.op.Needs().Sick
	if findSick == nil {
		return nil
	}
	sick := findSick(x.latest.Snapshot)
	if !sick.Tolerated {
		return nil
	}

	// Make a trial plan that includes the NotReady workers, to find those that it may repair.
	if notReady := sick.Workers.Hosts(facts.SkipNotReady); sick.Repairable && notReady != nil {
		if err := x.computeRound(); err != nil {
			return err
		}
		if err := x.plan(ctx); err != nil {
			return err
		}
		fileProven := !x.latest.replacesHealthy // the cluster has been healthy with this cluster file
		x.repairing = x.latest.plan.RepairsOf(notReady, fileProven).RepairedHosts(x.loop.Rollback)
	}
	return x.skip(ctx, lists.Filter(sick.Workers, func(s facts.Skip) bool { return !x.repairs(s) }))
}

func (x *execution) repairs(s facts.Skip) bool { return slices.Contains(x.repairing, s.Host) }

// skip leaves workers out from now on, and renews the snapshot.
func (x *execution) skip(ctx context.Context, workers facts.Skipped) error {
	if len(workers) == 0 {
		return nil
	}
	if err := x.loop.Target.Skip(ctx, workers); err != nil {
		return err
	}
	return x.observe(ctx)
}

// repairSick runs the steps of the sick workers before all others, and skips the workers that stay sick. These workers
// are not tested and take no turns in the rollout, because a stored failure would hold up the healthy hosts.
//
// A worker first gets only the changes that cannot harm it, and the others only if it stays sick. Even a cluster file
// with which the cluster was healthy may hold a change that no host has tested, because its pool was skipped. A worker
// that recovers without that change can then test it in the normal rollout.
func (x *execution) repairSick(ctx context.Context) error {
	if len(x.repairing) == 0 {
		return nil
	}

	// Each element of rounds is the argument proven for Plan.RepairsOf. Only a file with which the cluster was healthy
	// is proven, and may make changes that could harm a worker.
	const harmlessOnly, allRepairs = false, true
	fileProven := !x.latest.replacesHealthy
	rounds := []bool{fileProven}
	changes := func(proven bool) int { return countChanges(x.latest.plan.RepairsOf(x.repairing, proven)) }
	if fileProven && !x.loop.Rollback && changes(allRepairs) > changes(harmlessOnly) {
		rounds = []bool{harmlessOnly, allRepairs}
	}

	for i, proven := range rounds {
		unrepaired, err := x.tryRepairs(ctx, proven)
		x.repairing = unrepaired.Hosts()
		isLastRound := i == len(rounds)-1
		if err == nil && isLastRound {
			err = x.skip(ctx, unrepaired)
		}
		if err == nil {
			err = x.computeRound()
		}
		if err == nil {
			err = x.plan(ctx)
		}
		if err != nil || len(unrepaired) == 0 {
			return err
		}
	}
	return nil
}

// tryRepairs runs one round of repairs, and returns the workers that are still NotReady. A worker that has become
// unreachable stays an error, because the repair may have cut it off. Unless proven is true, it makes only the changes
// that cannot harm a worker.
func (x *execution) tryRepairs(ctx context.Context, proven bool) (facts.Skipped, error) {
	p := x.latest.plan.RepairsOf(x.repairing, proven)
	// For this round only, run without tests and turns, and with the time limits for a recovery.
	savedLoop := x.loop
	x.loop.Hooks = Hooks{}
	x.loop.Steps.HealthyWithin = timing.Recovery
	x.loop.Steps.TransientFor = timing.Recovery
	x.event(event.Event{Kind: event.RoundStarted, Total: countWork(p)})

	err := x.runSteps(ctx, p)
	x.loop = savedLoop
	x.result = run.Result{} // a failed repair does not fail the run
	if err == nil {
		err = x.observe(ctx)
	}
	if err != nil {
		return nil, err
	}

	stillSick := x.op.Needs().Sick(x.latest.Snapshot).Workers
	return lists.Filter(stillSick,
		func(s facts.Skip) bool { return x.repairs(s) && s.Reason == facts.SkipNotReady }), nil
}

func countChanges(p *plan.Plan) (n int) {
	for i := range p.Steps {
		n += len(p.Steps[i].Changes)
	}
	return n
}

// Skip implements Target.
func (s *Session) Skip(ctx context.Context, workers facts.Skipped) error {
	s.fleet.Skip(workers)
	probers := map[string]bool{} // only control planes wait for workloads
	for _, h := range s.o.Cluster.CoreHosts() {
		probers[h.Name] = true
	}
	return s.fleet.GatherFactsOf(ctx, probers)
}
