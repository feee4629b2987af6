package proof

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// queueTime limits the tainting of all nodes.
const queueTime = 2 * time.Minute

// QueueDrains implements run.Drains.
func (p *Prover) QueueDrains(ctx context.Context, nodes []string) {
	if err := p.tester.queryAPI(ctx, anyControlPlane, queueTime, new(bool), func(api kubeapi.API) kubenode.Queue {
		return kubenode.Queue{API: api, Nodes: nodes}
	}); err != nil && ctx.Err() == nil {
		p.warn("", "cannot update the taint %s, which the next apply removes: %v", kubenode.QueuedTaint, err)
	}
}

// ExamineDrain implements run.Drains. It holds a drain back if it would interrupt a workload, alone or together with
// the nodes that are draining. The zero Hold lets the drain start.
func (p *Prover) ExamineDrain(ctx context.Context, d drain.Drain, draining []string) run.Hold {
	if !d.Returns && len(draining) == 0 {
		return run.Hold{} // the node does not return to service in this run, and no other drain can interfere
	}

	residents, err := p.residents(ctx, d)
	switch {
	case err != nil && len(draining) > 0:
		return run.Hold{Why: "its workloads are unknown: " + err.Error(), While: draining}
	case err != nil: // the drain may start, because it checks by itself that it evicts no workload's last replica
		return run.Hold{}
	}

	evictions := p.record.current().Evictions
	if hold := sharedWorkload(d.Node, residents, draining, evictions); hold.Why != "" {
		return hold
	}
	return lastReplica(p.withAllowances(d), residents, evictions[d.Node].Workloads, draining)
}

// sharedWorkload holds a node's drain back if, together with the running drains, it would evict all replicas of a
// workload. residents holds the workloads on the node, and evictions those that earlier drains have recorded, by node.
func sharedWorkload(node string, residents []replicas.Resident, draining []string,
	evictions map[string]facts.Evictions) run.Hold {
	inService := func(other string) bool { return other != node && !slices.Contains(draining, other) }
	for _, resident := range residents {
		if len(resident.Nodes) == 0 || slices.ContainsFunc(resident.Nodes, inService) {
			continue // the workload has no replica to lose, or keeps one on a node in service
		}

		drainsOfWorkload := lists.Filter(draining, func(other string) bool {
			return slices.Contains(resident.Nodes, other) || slices.ContainsFunc(evictions[other].Workloads,
				func(e facts.Evicted) bool { return e.Workload == resident.Workload })
		})
		if len(drainsOfWorkload) > 0 {
			return run.Hold{While: drainsOfWorkload,
				Why: fmt.Sprintf("the other replicas of %s are leaving %s", resident.Workload,
					words.Join(drainsOfWorkload, 5))}
		}
	}
	return run.Hold{}
}

// lastReplica delays the drain of a node that has a workload's only ready replica, and refuses it if no other replica
// is starting. unfinished holds the workloads that an earlier, unfinished drain of the node recorded. Those that were
// not degraded then do not hold the drain back, because that drain may have caused the shortage.
func lastReplica(d drain.Drain, residents []replicas.Resident, unfinished []facts.Evicted,
	draining []string) (hold run.Hold) {
	for _, resident := range residents {
		healthyAtFirstDrain := slices.ContainsFunc(unfinished, func(e facts.Evicted) bool {
			return e.UID == resident.UID && !e.Degraded
		})
		hasLastReplica := resident.LastReplica != ""
		if !hasLastReplica || healthyAtFirstDrain || d.Accepts(resident.Workload) {
			continue
		}

		hold.Delay = drain.DescribeDegraded(resident)
		if resident.Degraded { // no other replica is starting
			hold.While = draining
			hold.Why = fmt.Sprintf("%s, which the drain of %s would evict\n    Repair the workload, then run the "+
				"command again. To interrupt it anyway, add %s", hold.Delay, d.Node,
				condition.InterruptionFlag(resident.Workload))
			break
		}
	}
	return hold
}

// withAllowances adds the interruptions that the user accepts to a drain. A rollback also accepts them while earlier
// damage remains, because it may be the repair.
func (p *Prover) withAllowances(d drain.Drain) drain.Drain {
	d.Accepted = p.allow.Has(condition.Interruption) || p.allow.AcceptsRegression(d.Node) || p.damageRemains()
	d.Interruptible = p.allow.InterruptionsOf
	return d
}

func (p *Prover) residents(ctx context.Context, d drain.Drain) (residents []replicas.Resident, err error) {
	err = p.tester.queryAPI(ctx, anyControlPlane, podTime, &residents, func(api kubeapi.API) drain.ResidentsReport {
		d.API = api
		return drain.ResidentsReport{Drain: d}
	})
	return residents, err
}

// BlockingBudget implements run.Drains. It leaves errors to the drain.
func (p *Prover) BlockingBudget(ctx context.Context, d drain.Drain) (why string) {
	_ = p.tester.queryAPI(ctx, anyControlPlane, podTime, &why, func(api kubeapi.API) drain.BudgetReport {
		d.API = api
		return drain.BudgetReport{Drain: d}
	})
	return why
}

// BeginDrain implements run.Drains. It records the ready replicas of the node's workloads, so that they can be awaited
// later, and returns the drain with these counts and the interruptions that the user accepts.
func (p *Prover) BeginDrain(ctx context.Context, d drain.Drain) drain.Drain {
	if !d.Returns { // workloads are awaited only for a node that returns to service
		return d
	}
	d = p.withAllowances(d)
	p.drains.Store(d.Node, p.drainCount.Add(1)) // numbers the drains in the order in which they begin

	// Read the records of the other drains before counting the node's workloads. A drain that ends meanwhile drops its
	// record, and with it the replica counts that useFirstCount needs.
	record := p.record.current()
	residents, err := p.residents(ctx, d)
	if err != nil && ctx.Err() == nil {
		p.warn(d.Node, "the Pods that leave %s will not be awaited: %v", d.Node, err)
	}
	for i := range residents {
		p.useFirstCount(&residents[i].Evicted, record.Evictions)
	}

	stored := record.Evictions[d.Node]
	stored.Timeout = d.Limit()
	stored.Tested = false
	stored.Workloads = lists.Filter(replicas.Merge(stored.Workloads, residents),
		func(e facts.Evicted) bool { return e.Ready > 0 || e.Replicated })
	p.storeEvictions(ctx, d.Node, stored)

	// The node's DaemonSets get as long to recover as the drain may take.
	if pending, exists := p.record.current().Pending[d.Node]; exists && len(pending.DaemonSets) > 0 {
		pending.DrainTimeout = d.Limit()
		p.store(ctx, d.Node, &pending)
	}

	d.Evicted = stored.Workloads
	return d
}

// drainBegan returns the number of a node's drain, if this command has begun one.
func (p *Prover) drainBegan(node string) (number int64, found bool) {
	stored, found := p.drains.Load(node)
	number, _ = stored.(int64)
	return number, found
}

// useFirstCount raises e.Ready to the workload's count before this command's drains, so that the losses of several
// drains cannot add up unnoticed. unfinished holds the records of drains, by node.
func (p *Prover) useFirstCount(e *facts.Evicted, unfinished map[string]facts.Evictions) {
	if e.Ready == 0 {
		return // this drain cannot make the workload worse
	}

	if first, short := p.short.Load(e.UID); short && first.(int) > e.Ready {
		e.Ready = first.(int)
		e.Short = true
	}
	for node, other := range unfinished {
		if _, ofThisCommand := p.drainBegan(node); ofThisCommand {
			e.Ready = max(e.Ready, baselineIn(other, *e).Ready)
		}
	}
}
