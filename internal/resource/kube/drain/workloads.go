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
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// Keeper returns the keeper for a drain of a node with the given workloads.
func (d Drain) Keeper(residents []replicas.Resident, warn func(string)) *replicas.Keeper {
	return &replicas.Keeper{Node: d.Node, Evicted: replicas.Merge(d.Evicted, residents), Timeout: d.Limit(),
		Accepts: d.Accepts, Warn: warn, Taints: len(d.Taints) > 0, Earlier: d.Earlier}
}

// Accepts reports whether the interruption of a workload is only a warning. That is always so if the node does not
// return, because the user has asked for it to be emptied.
func (d Drain) Accepts(workload string) bool {
	return !d.Returns || d.Accepted || slices.Contains(d.Interruptible, condition.WorkloadName(workload))
}

// needsRoom reports whether the drain stops if no other node takes a workload's Pods, because they could never return.
func (d Drain) needsRoom(workload string) bool { return len(d.Taints) > 0 && !d.Accepts(workload) }

// predictRoom returns an error if new NoExecute taints would leave a workload without a node for any of its Pods,
// unless the user accepts that. If the forecast fails, checkRoom detects the problem during the drain.
func (d Drain) predictRoom(ctx context.Context, c *kube.Client) error {
	if len(d.Taints) == 0 || d.Accepted {
		return nil
	}

	d.Together = nil // forecast the drain of this node alone
	outages, _ := d.forecast(ctx, nil, c)
	outage, found := lists.Find(outages, func(o capacity.Outage) bool { return !o.Partial && d.needsRoom(o.Workload) })
	if !found {
		return nil
	}
	noPlace := replicas.Progress{State: replicas.Unschedulable,
		Why: "its Pods cannot be scheduled (" + outage.Why + ")"}
	return d.stuckError(&replicas.StuckError{Workload: outage.Workload, Progress: noPlace})
}

// liveCluster implements replicas.Cluster for one decision.
type liveCluster struct {
	read       replicas.Reader
	isDraining func(node string) (bool, error)
	wouldTake  func(*corev1.Pod) (bool, error)
}

func (l liveCluster) Workload(e facts.Evicted) (replicas.Workload, error) { return l.read(e) }

func (l liveCluster) IsDraining(node string) (bool, error) { return l.isDraining(node) }

func (l liveCluster) WouldTake(pod *corev1.Pod) (bool, error) { return l.wouldTake(pod) }

// liveCluster returns the view of the cluster from which the keeper makes one decision. A deleted node counts as
// draining.
func (d Drain) liveCluster(ctx context.Context, c *kube.Client, node *corev1.Node, now time.Time) liveCluster {
	return liveCluster{
		read:      replicas.NewReader(ctx, c, now),
		wouldTake: func(pod *corev1.Pod) (bool, error) { return d.wouldTake(ctx, c, node, pod) },
		isDraining: func(name string) (bool, error) {
			other, err := c.Node(ctx, name, kube.Current)
			if kube.IsNotFound(err) {
				return true, nil
			}
			return err == nil && isDrained(other), err
		},
	}
}

// holdBack decides which Pods must stay for now to keep their workloads available, and stores the result in e.decision.
// A replicas.Keeper makes the decision; the first call creates it from the workloads' current state. holdBack fails if
// the drain is stuck, for example because new taints would leave a workload without a node.
func (e *evictor) holdBack(ctx context.Context, env *resource.Env, c *kube.Client, node *corev1.Node,
	pods []*corev1.Pod, budgets budgetIndex) error {
	leaving, err := e.describe(ctx, c, pods, budgets)
	if err != nil {
		return err
	}

	now := env.Kernel.Now()
	live := e.liveCluster(ctx, c, node, now)
	if e.keeper == nil {
		residents, err := replicas.Survey(leaving, live.read, e.Limit(), now)
		if err != nil {
			return err
		}
		e.keeper = e.Keeper(residents, env.ReportWarning)
		e.needUncordon = podsThatNeedUncordon(leaving)
	}

	// The Pods of an unresponsive node no longer serve, so none is held back. A patient drain is the exception: it
	// expects the kubelet to come back.
	if unresponsiveReason(node) != "" && !e.patient {
		e.decision = replicas.Decision{}
		return nil
	}
	if err := e.checkRoom(live.read, now); err != nil {
		return err
	}

	e.keeper.UserCordon = !isDrained(node) // Kubewright will not remove a cordon that is not its own
	decision, err := e.keeper.Decide(leaving, live, now)
	if err != nil {
		return err
	}
	e.decision = decision
	if decision.RestartsTimeout {
		e.timeoutFrom = time.Now()
	}
	return nil
}

// describe returns the Pods in the form that replicas.Keeper needs: with their budgets, and with the volumes and claims
// that tie them to the node. These ties are read once for each Pod, and cached in e.ties.
func (e *evictor) describe(ctx context.Context, c *kube.Client, pods []*corev1.Pod,
	budgets budgetIndex) ([]replicas.Pod, error) {
	if e.ties == nil {
		e.ties = map[types.UID]ties{}
	}

	var described []replicas.Pod
	for _, pod := range pods {
		if _, known := e.ties[pod.UID]; !known {
			t, err := readTies(ctx, c, pod)
			if err != nil {
				return nil, err
			}
			e.ties[pod.UID] = t
		}
		described = append(described, e.ties[pod.UID].describe(pod))
	}
	addBudgets(described, budgets)
	return described, nil
}

// checkRoom returns a *replicas.StuckError if two checks in a row find a workload whose Pods cannot be scheduled and,
// because of new taints, could never return. It checks at most once per timing.Hold.
func (e *evictor) checkRoom(read replicas.Reader, now time.Time) error {
	if len(e.Taints) == 0 || now.Sub(e.roomChecked) < timing.Hold {
		return nil
	}

	missing, err := e.keeper.Missing(read, now)
	stuck, full := lists.Find(missing, e.lacksRoom)
	if full && e.wasFull {
		return stuck
	}
	e.roomChecked = now
	e.wasFull = full
	return err
}

func (d Drain) lacksRoom(m *replicas.StuckError) bool {
	return m.State == replicas.Unschedulable && d.needsRoom(m.Workload)
}

// awaitReplacements waits a short time for the replacements of the evicted Pods to start on other nodes. It is for
// drains after which the Pods cannot return to this node. It fails if new taints leave a workload without a node; other
// delays cause at most a warning.
func (e *evictor) awaitReplacements(ctx context.Context, env *resource.Env) error {
	if e.keeper == nil { // the node was gone or dead before any Pod was evicted
		return nil
	}

	var unrecovered []*replicas.StuckError
	limit := min(e.Limit(), timing.Patience)
	why, err := resource.Poll(ctx, env, 2*drainPollInterval, limit, func(ctx context.Context) (string, error) {
		c, err := e.API.Open(ctx, env)
		if err != nil {
			return err.Error(), nil
		}
		latest, err := e.keeper.Missing(replicas.NewReader(ctx, c, env.Kernel.Now()), env.Kernel.Now())
		if err != nil {
			return err.Error(), nil
		}

		unrecovered = latest
		if len(unrecovered) == 0 {
			return "", nil
		}
		// Stop checking the workloads that have recovered.
		e.keeper.Evicted = lists.Filter(e.keeper.Evicted, func(w facts.Evicted) bool {
			return slices.ContainsFunc(unrecovered,
				func(m *replicas.StuckError) bool { return m.Workload == w.Workload })
		})
		return "waiting for " + unrecovered[0].Workload + ": " + unrecovered[0].Why, nil
	})
	if len(unrecovered) == 0 && why != "" { // every check failed until the timeout
		env.ReportWarning("cannot check whether the evicted Pods run elsewhere: " + why)
	}

	for _, m := range unrecovered {
		switch {
		case err != nil: // the wait was interrupted, so the list may be out of date
		case e.lacksRoom(m):
			return e.stuckError(m)
		case !e.Returns: // if the node returns to service, the rollout waits for the workload later
			env.ReportWarning(fmt.Sprintf("%s has not recovered from the drain of %s (%d ready): %s",
				m.Workload, e.Node, m.Ready, m.Why))
		}
	}
	return err
}

// stuckError adds the remedies to the error of a workload that cannot move.
func (d Drain) stuckError(stuck *replicas.StuckError) error {
	remedy := "Repair the workload"
	switch {
	case stuck.Returns:
		remedy = "Let its Pods tolerate the new taint, or keep them from tolerating the cordon"
	case d.lacksRoom(stuck):
		remedy = "Give its Pods a toleration or another node, or remove the new NoExecute taint from the cluster file"
	}
	return fmt.Errorf("evictions stopped: %w\n    The Pods that are still on the node keep running.\n"+
		"    %s, then run the command again.\n    To interrupt it anyway, add %s; %s accepts any loss on this host",
		stuck, remedy, condition.InterruptionFlag(stuck.Workload), condition.RegressionFlag(d.Node))
}
