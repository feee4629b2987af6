//go:build programs

package rollouts

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// history holds the state before the first reboot command, and the runs of that command.
type history struct {
	start clusterState
	runs  []commandRun
}

type commandRun struct {
	exit
	observation
}

// expectation holds the results of a named case. Its zero value requires nothing.
type expectation struct {
	// Fails is true if every run must fail. Invariant 1 already requires the success of harmless runs.
	Fails bool
	// Ready holds the number of ready Pods at the end, by workload.
	Ready   map[string]int
	Reboots *int
	// BeforeTimeout is true if the drains must not wait for drainTimeout.
	BeforeTimeout bool
}

// oracle checks a history against the invariants of rollouts. Where they allow several outcomes, it accepts all.
type oracle struct {
	scenario
	history
	violations []string
}

// judge returns the violations in a history.
func judge(s scenario, h history) []string {
	o := &oracle{scenario: s, history: h}
	o.checkHarmlessRunSucceeds()
	for _, r := range h.runs {
		o.checkLastReplicasStay(r)
		o.checkRunEnds(r)
		o.checkUncordons(r)
		o.checkOnlyResidentsLeave(r)
		o.checkBlockedDrainCostsNothing(r)
	}

	o.checkSuccessLeavesWorkloadsReady()
	o.checkBrokenDaemonSetStopsTheRollout()
	o.checkExpectation()
	return o.violations
}

func (o *oracle) violate(invariant int, format string, args ...any) {
	o.violations = append(o.violations, fmt.Sprintf("invariant %d: %s", invariant, fmt.Sprintf(format, args...)))
}

func (o *oracle) lastRun() commandRun { return o.runs[len(o.runs)-1] }

// rebooted returns the sorted nodes that any run has rebooted.
func (o *oracle) rebooted() (nodes []string) {
	for _, r := range o.runs {
		for _, reboot := range r.reboots {
			nodes = append(nodes, reboot.node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (o *oracle) isChangedByUser(w workload) bool { return o.Action.Workload == w.Name }

func (o *oracle) checkHarmlessRunSucceeds() {
	mayStop := slices.ContainsFunc(o.Workloads, o.mayStopTheRun)
	first := o.runs[0]
	switch {
	case mayStop, first.err == nil:
	case slices.ContainsFunc(o.Reboot, first.leftDrainUnfinished):
		o.violate(12, "a drain that kubectl could finish has failed: %v", first.err)
	default:
		o.violate(1, "a harmless run failed: %v", first.err)
	}
}

// leftDrainUnfinished reports whether a node was cordoned during the run, but not rebooted.
func (r commandRun) leftDrainUnfinished(node string) bool {
	wasCordoned := r.end.cordoned[node] || !r.cordonedAt[node].IsZero()
	wasRebooted := slices.ContainsFunc(r.reboots, func(reboot observedReboot) bool { return reboot.node == node })
	return wasCordoned && !wasRebooted
}

// mayStopTheRun reports whether a workload can be a valid reason for a failure.
func (o *oracle) mayStopTheRun(w workload) bool {
	isOnRebootedNode := func(pod *corev1.Pod) bool { return slices.Contains(o.Reboot, pod.Spec.NodeName) }
	switch {
	case w.Health == broken, w.Kind == job:
		return false
	case o.start.count(w.Name, isOnRebootedNode) == 0 && !o.isChangedByUser(w):
		return false
	case w.Health == degraded, !w.NewPods.becomesReady():
		return true
	case o.Nodes == 1: // the only node is not drained
		return false
	case w.Placement == sharedClaim && o.maySplit(w):
		return true
	case w.Needs != "" && o.Concurrent: // its replacements may wait for the reboot of another node
		return true
	}
	return o.budgetMayBlock(w)
}

// maySplit reports whether the scheduler may put a workload's Pods on different nodes, of which only one can attach
// their volume.
func (o *oracle) maySplit(w workload) bool {
	return o.isChangedByUser(w) || (w.Replicas > 1 && (o.Nodes > 2 || w.Tolerant))
}

func (o *oracle) budgetMayBlock(w workload) bool {
	switch {
	case w.Budget != openBudget:
		return w.Budget == closedBudget
	case o.isChangedByUser(w): // the user's new Pods count against the budget, and may be slow or have no place
		return w.NewPods == readyLate || (w.Placement != anywhere && w.Placement != together)
	case w.Placement == spread, w.Placement == full: // a replacement may wait for the reboot of another node
		return o.Concurrent
	}
	return w.Replicas > 1 && (w.isConfined() || w.Placement == sharedClaim)
}

func (o *oracle) checkLastReplicasStay(r commandRun) {
	for _, lost := range r.outages {
		w := o.workload(lost.workload)
		isUnavoidable := o.Nodes == 1 || w.isConfined() || w.Placement == sharedClaim || (w.Tolerant && lost.returned)
		if o.wantsSeveral(w) && !isUnavoidable && !lost.raced {
			o.violate(2, "%s (new Pods: %q) lost its last ready replica, %s on %s",
				w.Name, w.NewPods, lost.pod, lost.node)
		}
	}
}

// wantsSeveral reports whether a workload wants several replicas both before and after the user's action.
func (o *oracle) wantsSeveral(w workload) bool {
	if o.isChangedByUser(w) && o.Action.Verb != redeploy && o.Action.Replicas < 2 {
		return false
	}
	return w.hasReplicas() && w.Replicas > 1
}

func (o *oracle) checkSuccessLeavesWorkloadsReady() {
	last := o.lastRun()
	if last.err != nil {
		return
	}

	for _, w := range o.Workloads {
		isReplacedByUser := o.isChangedByUser(w) && (o.Action.Verb != scale || o.Action.Replicas == 0)
		if w.Kind == job || isReplacedByUser {
			continue
		}

		for _, node := range o.rebooted() {
			isBack := last.end.count(w.Name, isReady) > 0
			if w.Kind == daemonSet {
				isBack = last.end.isReadyOn(w.Name, node)
			}
			if o.wasReadyOn(w, node) && !isBack {
				o.violate(3, "the run succeeded, but %s (new Pods: %q) has no ready Pod since the reboot of %s",
					w.Name, w.NewPods, node)
				break
			}
		}
	}
}

// wasReadyOn reports whether a workload had a ready Pod on a node, at the start or when the node was drained.
func (o *oracle) wasReadyOn(w workload, node string) bool {
	matches := func(e eviction) bool { return e.workload == w.Name && e.node == node && e.wasReady }
	return o.start.isReadyOn(w.Name, node) ||
		slices.ContainsFunc(o.runs, func(r commandRun) bool { return slices.ContainsFunc(r.evictions, matches) })
}

func (o *oracle) checkRunEnds(r commandRun) {
	if r.stalled {
		o.violate(4, "the run was interrupted, because no step started or ended for %s", stallTime)
	}
}

// checkUncordons relies on all nodes and their test Pods being healthy after a reboot.
func (o *oracle) checkUncordons(r commandRun) {
	for _, reboot := range r.reboots {
		if reboot.uncordoned.IsZero() || reboot.uncordoned.Sub(reboot.booted) > 2*drainTimeout {
			o.violate(4, "the uncordon of %s waited for more than the node and its test Pod", reboot.node)
			continue
		}

		isPending := func(pod *corev1.Pod) bool { return pod.Spec.NodeName == "" }
		for _, w := range o.Workloads {
			needsNode := w.isConfined() && w.Node == reboot.node && !o.isChangedByUser(w)
			if needsNode && r.end.cordoned[reboot.node] && r.end.count(w.Name, isPending) > 0 {
				o.violate(4, "%s was cordoned again, although the evicted Pods of %s need it", reboot.node, w.Name)
			}
		}
	}
}

func (o *oracle) checkOnlyResidentsLeave(r commandRun) {
	for _, w := range o.Workloads {
		var newcomers []string
		for _, e := range r.evictions {
			if e.workload == w.Name && e.isNewcomer {
				newcomers = append(newcomers, e.pod+" on "+e.node)
			}
		}
		if len(newcomers) > 0 {
			o.violate(4, "%s lost %d Pods that came to a node during its drain, first %s",
				w.Name, len(newcomers), newcomers[0])
		}
	}
}

func (o *oracle) checkBlockedDrainCostsNothing(r commandRun) {
	for _, node := range o.Reboot {
		blocker, isBlocked := o.blockingWorkload(r, node)
		if !isBlocked {
			continue
		}
		for _, lost := range r.outages {
			// The first evictions under all budgets are requested together, and an operator may then grant the second.
			wasGranted := o.workload(lost.workload).Budget == operatorBudget && blocker.Budget == openBudget
			if lost.node == node && !lost.raced && !wasGranted {
				o.violate(5, "the budget of %s (%s) blocked the drain of %s, which still interrupted %s",
					blocker.Name, blocker.Budget, node, lost.workload)
			}
		}
		for _, e := range r.evictions {
			w := o.workload(e.workload)
			if e.node == node && e.wasReady && w.isTied() && !w.Tolerant && r.end.cordoned[node] {
				o.violate(5, "the blocked drain left %s cordoned, although the evicted Pod %s needs it", node, e.pod)
			}
		}
	}
}

// blockingWorkload returns a workload whose budget keeps a Pod on a node whose drain the run left unfinished.
func (o *oracle) blockingWorkload(r commandRun, node string) (workload, bool) {
	if !r.leftDrainUnfinished(node) {
		return workload{}, false
	}
	for _, w := range o.Workloads {
		// After an uncordon, the evicted one of several tied Pods may be ready again.
		wasShort := r.end.count(w.Name, isReady) < w.Replicas || (w.isTied() && w.Replicas > 1 && !r.end.cordoned[node])
		isUsedUp := w.Budget == openBudget && wasShort && !w.Tolerant
		isClosed := w.Budget == closedBudget || isUsedUp
		if isClosed && !o.isChangedByUser(w) && r.end.isReadyOn(w.Name, node) {
			return w, true
		}
	}
	return workload{}, false
}

func (o *oracle) checkBrokenDaemonSetStopsTheRollout() {
	for _, w := range o.Workloads {
		breaks := w.Kind == daemonSet && w.Health == healthy && !w.NewPods.becomesReady() && !o.isChangedByUser(w)
		if breaks && len(o.rebooted()) > 1 {
			o.violate(6, "a reboot that breaks %s (new Pods: %q) reached %v", w.Name, w.NewPods, o.rebooted())
		}
	}
}

func (o *oracle) checkExpectation() {
	fail := func(format string, args ...any) { o.violations = append(o.violations, fmt.Sprintf(format, args...)) }
	for i, r := range o.runs {
		if o.Want.Fails && r.err == nil {
			fail("run %d succeeded; want a failure", i+1)
		}
		for _, reboot := range r.reboots {
			if o.Want.BeforeTimeout && reboot.drainTime >= drainTimeout {
				fail("%s booted %s after its cordon; want less than %s", reboot.node, reboot.drainTime, drainTimeout)
			}
		}
	}

	for name, want := range o.Want.Ready {
		if got := o.lastRun().end.count(name, isReady); got != want {
			fail("%s ends with %d ready Pods; want %d", name, got, want)
		}
	}
	if want := o.Want.Reboots; want != nil && len(o.rebooted()) != *want {
		fail("the rebooted nodes are %v; want %d nodes", o.rebooted(), *want)
	}
}
