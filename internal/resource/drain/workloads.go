package drain

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/replicas"
)

// Keeper returns the keeper for a drain that starts now, on a node with the given workloads.
func (d Drain) Keeper(residents []replicas.Resident, now time.Time, warn func(string)) *replicas.Keeper {
	k := &replicas.Keeper{Evicted: replicas.Merge(d.Evicted, residents), Deadline: now.Add(d.Limit()), Warn: warn}
	if d.Returns && !d.Accepted {
		k.StopsAt = []replicas.State{replicas.Failing}
	}
	if d.needsRoom() {
		k.StopsAt = append(k.StopsAt, replicas.Unschedulable)
	}
	return k
}

// needsRoom reports whether the drain stops at Pods that no other node takes, because they could never return.
func (d Drain) needsRoom() bool { return len(d.Taints) > 0 && !d.Accepted }

// predictRoom returns an error if the drain needs room, and would leave a workload without any Pod. Without a forecast,
// checkRoom finds that out later.
func (d Drain) predictRoom(ctx context.Context, c *kube.Client) error {
	if !d.needsRoom() {
		return nil
	}
	d.Together = nil
	outages, _ := d.forecast(ctx, nil, c)
	if o, found := lists.Find(outages, func(o capacity.Outage) bool { return !o.Partial }); found {
		return d.stuckError(&replicas.StuckError{Workload: o.Workload,
			Recovery: replicas.Recovery{State: replicas.Unschedulable,
				Why: "its Pods cannot be scheduled (" + o.Why + ")"}})
	}
	return nil
}

// holdBack decides which Pods stay for now, although no budget protects them.
func (e *evictor) holdBack(ctx context.Context, env *resource.Env, c *kube.Client, pods []*corev1.Pod,
	budgets budgetIndex) error {
	now := env.Kernel.Now()
	read := replicas.NewReader(ctx, c, now)
	if e.keeper == nil {
		residents, err := replicas.Survey(pods, read, now)
		if err != nil {
			return err
		}
		e.keeper = e.Keeper(residents, now, env.ReportWarning)
	}
	if err := e.checkRoom(read, now); err != nil {
		return err
	}
	free := lists.Filter(pods, func(pod *corev1.Pod) bool { return len(blockingBudgets(pod, budgets)) == 0 })
	kept, err := e.keeper.Keep(free, read, now)
	if err != nil {
		return err
	}
	e.held = map[types.UID]string{}
	for _, k := range kept {
		e.held[k.Pod.UID], e.heldAt = k.Why, time.Now()
	}
	// To start, the replacements may need a database or a webhook that has one Pod, or that cannot leave the node.
	for _, pod := range pods {
		sibling := func(k replicas.Kept) bool { return capacity.Workload(k.Pod) == capacity.Workload(pod) }
		irreplaceable := kube.IsPodReady(pod) && (e.tied[kube.NameOf(pod)] || e.keeper.IsSingle(pod))
		if len(kept) > 0 && irreplaceable && !slices.ContainsFunc(kept, sibling) {
			e.held[pod.UID] = "is evicted after the replicated workloads have moved"
		}
	}
	return nil
}

// checkRoom returns a *replicas.StuckError if the drain needs room, and two checks in a row found too little.
func (e *evictor) checkRoom(read replicas.Reader, now time.Time) error {
	if !e.needsRoom() || now.Sub(e.roomChecked) < timing.Hold {
		return nil
	}
	missing, err := e.keeper.Missing(read, now)
	stuck, full := lists.Find(missing, func(m *replicas.StuckError) bool { return m.State == replicas.Unschedulable })
	if full && e.wasFull {
		return stuck
	}
	e.roomChecked, e.wasFull = now, full
	return err
}

// awaitReplacements gives the evicted Pods a short time to start. It is for drains after which they cannot return.
func (e *evictor) awaitReplacements(ctx context.Context, env *resource.Env) error {
	if e.keeper == nil { // the node is gone
		return nil
	}
	var missing []*replicas.StuckError
	limit := min(e.Limit(), timing.Patience)
	unknown, err := resource.Poll(ctx, env, 2*drainPollInterval, limit, func(ctx context.Context) (string, error) {
		c, err := e.API.Open(ctx, env)
		if err != nil {
			return err.Error(), nil
		}
		latest, err := e.keeper.Missing(replicas.NewReader(ctx, c, env.Kernel.Now()), env.Kernel.Now())
		if err != nil {
			return err.Error(), nil
		}
		if missing = latest; len(missing) == 0 {
			return "", nil
		}
		e.keeper.Evicted = lists.Filter(e.keeper.Evicted, func(w facts.Evicted) bool {
			return slices.ContainsFunc(missing, func(m *replicas.StuckError) bool { return m.Workload == w.Workload })
		})
		return "waiting for " + missing[0].Workload + ": " + missing[0].Why, nil
	})
	if len(missing) == 0 && unknown != "" {
		env.ReportWarning("cannot check whether the evicted Pods run elsewhere: " + unknown)
	}
	for _, m := range missing {
		switch {
		case err != nil:
		case e.needsRoom() && m.State == replicas.Unschedulable:
			return e.stuckError(m)
		case !e.Returns: // otherwise the rollout goes on waiting
			env.ReportWarning(fmt.Sprintf("%s has not recovered from the drain of %s (%d ready): %s",
				m.Workload, e.Node, m.Ready, m.Why))
		}
	}
	return err
}

// stuckError adds the ways on to the error of a workload that cannot move.
func (d Drain) stuckError(stuck *replicas.StuckError) error {
	remedy := "Repair the workload"
	if stuck.State == replicas.Unschedulable {
		remedy = "Give its Pods a toleration or another node, or remove the new NoExecute taint from the cluster file"
	}
	return fmt.Errorf("evictions stopped: %w\n    The Pods that are still on the node keep running.\n"+
		"    %s, then run the command again. To evict them anyway, add %s", stuck, remedy,
		condition.RegressionFlag(d.Node))
}
