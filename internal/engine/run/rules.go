package run

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
)

// A rule returns why a step whose prerequisites are met must still wait, or "" if it has no objection. Rules change
// nothing and do no I/O. Quorums are probed once more after a step has started; see gate.
type rule func(*execution, *task) string

// startRules returns all rules. A step starts if none objects, and users see the first objection.
func startRules() []rule {
	return []rule{
		proofsHoldSteps,
		// Disruption groups
		inEachGroup(failuresStopDisruptions),
		failuresStopRollingSteps,
		inEachGroup(enoughStayHealthy),
		inEachGroup(failedCanaryStopsGroup),
		inEachGroup(slotIsFree),
		inEachGroup(groupHasOneCanary),
		inEachGroup(clusterHasOneCanary),
		inEachGroup(leaderGoesLast),
		// Drains
		earlierDrainsGoFirst,
		blockedDrainGoesLast,
		drainCanEnd,
		workloadsAllowDrain,
		// The user's rollout settings
		beforeTurn(earlierTurnsHaveEnded),
		beforeTurn(turnsStayWithinLimits),
		beforeTurn(oneZoneAtATime),
	}
}

// refusal returns why a ready step may not start now, or "" if it may.
func (e *execution) refusal(n *task) string {
	for _, r := range e.rules {
		if why := r(e, n); why != "" {
			return why
		}
	}
	return ""
}

// inEachGroup applies a rule to each of a step's groups.
func inEachGroup(r func(*execution, *task, *group) string) rule {
	return func(e *execution, n *task) string {
		for _, g := range n.groups {
			if why := r(e, n, g); why != "" {
				return why
			}
		}
		return ""
	}
}

// beforeTurn applies a rule to the steps that would begin a turn.
func beforeTurn(r rule) rule {
	return func(e *execution, n *task) string {
		if t := n.target.turn; !n.needsTurn() || (t != nil && t.state == turnOpen) {
			return ""
		}
		return r(e, n)
	}
}

// proofsHoldSteps is the only rule by which a pending proof holds a step back. Its parts are in holds.go.
func proofsHoldSteps(e *execution, n *task) string {
	return cmp.Or(heldByOwnHost(n), e.heldByOtherHosts(n), e.heldByCluster(n))
}

// failuresStopDisruptions enforces Group.StopAfter. A host in another group counts only if it was healthy before it was
// disrupted: among thousands of workers, some are always broken for unrelated reasons.
func failuresStopDisruptions(e *execution, n *task, g *group) string {
	if !n.beginsDisruption(g) {
		return ""
	}
	broken := slices.Collect(maps.Keys(g.failed))
	for host, otherGroup := range g.trials.broken[n.Key()] {
		// In this group, a host that the step left unhealthy counts too, unless this run rolls the change back.
		if (otherGroup == g && !e.o.Rollback) || otherGroup.failed[host] {
			broken = append(broken, host)
		}
	}
	return e.tooManyFailed(without(broken, n.TargetHost()), g.StopAfter)
}

// failuresStopRollingSteps objects to a rolling step once Group.StopAfter other hosts have failed. A rolling step stops
// no healthy service, but could still break its host. Only the damage that this command caused counts, because rolling
// steps precede every repair, and may be the repair.
func failuresStopRollingSteps(e *execution, step *task) string {
	g := step.rollout
	if g == nil {
		return ""
	}
	var broken []string
	// The group's failures in other steps hold this one back only if its host is healthy and still in service.
	if !step.wasUnhealthy && !step.target.disruptedIn(g) {
		broken = slices.Collect(maps.Keys(g.failed))
	}

	// Hosts that this same step has broken always count, whichever group they belong to.
	for host, hostGroup := range g.trials.broken[step.Key()] {
		if hostGroup.failed[host] {
			broken = append(broken, host)
		}
	}
	return e.tooManyFailed(without(broken, step.TargetHost()), g.StopAfter)
}

// tooManyFailed returns an objection if the distinct hosts reach a limit other than 0.
func (e *execution) tooManyFailed(hosts []string, limit int) string {
	hosts = slices.DeleteFunc(hosts, e.staysBroken)
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	if limit == 0 || len(hosts) < limit {
		return ""
	}
	return words.Join(hosts, 5) + " failed, so no more hosts are disrupted"
}

// enoughStayHealthy enforces Group.MinHealthy: it objects if a step would take its host out of service while too few of
// the other hosts in the group are healthy.
func enoughStayHealthy(_ *execution, step *task, g *group) string {
	if g.MinHealthy == 0 {
		return ""
	}

	// Disrupting an unhealthy host costs its group nothing, and may repair it. A drain repairs nothing.
	isDrain := step.until != nil
	reducesCapacity := step.beginsDisruption(g) && (g.isHealthy(step.TargetHost()) || isDrain)

	// A restart on a host that is already drained is checked again, because another host may have been lost since.
	awaitsRecovery := len(step.Restores)+len(step.Inherited.Probes) > 0
	restartsDisruptedHost := step.stopsService() && step.target.disruptedIn(g) && awaitsRecovery

	healthyOthers := lists.Count(g.Members, func(host string) bool {
		return host != step.TargetHost() && g.countsOn(host)
	})
	if (!reducesCapacity && !restartsDisruptedHost) || healthyOthers >= g.MinHealthy {
		return ""
	}
	return fmt.Sprintf("%d of the other %s must be healthy to disrupt this host, and %d %s", g.MinHealthy, g.Name,
		healthyOthers, words.Plural(healthyOthers, "is", "are"))
}

// failedCanaryStopsGroup tolerates no failure of a change that has not passed in the group.
func failedCanaryStopsGroup(e *execution, n *task, g *group) string {
	victim := g.trials.victims[n.Key()]
	if victim == "" || victim == n.TargetHost() || !g.Canary || g.Urgent || g.passed[n.Key()] || !n.queuesIn(g) {
		return ""
	}
	return e.tooManyFailed([]string{victim}, 1)
}

// slotIsFree enforces Group.AtOnce.
func slotIsFree(_ *execution, n *task, g *group) string {
	taken := g.occupied
	if n.wasUnhealthy {
		taken -= g.disrupted // they may be waiting for this host to restore a quorum
	}
	if taken < g.AtOnce || n.target.occupies(g) || (n.rollout != g && !n.beginsDisruption(g)) {
		return ""
	}
	return groupIsFull(g)
}

func groupIsFull(g *group) string {
	return fmt.Sprintf("at most %d of the %s may be disrupted at a time", g.AtOnce, g.Name)
}

// groupHasOneCanary lets the first host of a group, and the first with each change, finish alone. That includes nodes
// that were drained together. If one drain times out, another host becomes the canary; if two do, no further one does.
func groupHasOneCanary(_ *execution, n *task, g *group) string {
	firstHost := !g.succeeded && g.occupied > min(g.parked, 1) && !n.target.occupies(g)
	firstChange := !g.passed[n.Key()] && g.trials.running[n.Key()][g.Name] > 0
	drained := n.until == nil && n.stopsService() && !n.repairs() &&
		slices.ContainsFunc(n.target.slots, func(s slot) bool { return s.step.until != nil })
	if g.Canary && (((firstHost || firstChange) && n.queuesIn(g)) || (firstChange && drained)) {
		return fmt.Sprintf("one of the %s must finish first, as a canary", g.Name)
	}
	return ""
}

// clusterHasOneCanary tries a change in one group first. A slot that a host keeps for its test does not exempt it.
func clusterHasOneCanary(_ *execution, n *task, g *group) string {
	keptSlot := n.target.proof.holdsSlots() && n.stopsService() && !n.repairs()
	if (g.trials.canaryInOtherGroup(n.Key(), g.Name) && n.queuesIn(g)) ||
		(keptSlot && g.trials.canaryInOtherGroup(n.Key(), n.Group)) {
		return "the canary host must finish this step first"
	}
	return ""
}

func leaderGoesLast(e *execution, n *task, g *group) string {
	if g.Name == n.Group && e.leader.waits(n) && n.beginsDisruption(g) && g.isHealthy(n.TargetHost()) {
		return "the etcd leader and the Lease holders are restarted last"
	}
	return ""
}

// earlierDrainsGoFirst keeps a host that already has a slot from overtaking a drained node that waits for one.
func earlierDrainsGoFirst(e *execution, n *task) string {
	if !n.evicts() || !n.target.occupies(e.groups[n.Group]) {
		return ""
	}
	for _, other := range e.ready {
		if other.alreadyDrained() && other.Group == n.Group {
			return other.TargetHost() + " is still drained"
		}
	}
	return ""
}

// drainCanEnd refuses a drain if a step that waits for it can no longer run, because the node would stay cordoned. It
// returns the failure that prevents that step, or "" if it has no objection.
func drainCanEnd(_ *execution, drain *task) string {
	if !drain.evicts() {
		return ""
	}

	for _, dependent := range drain.blocks {
		if dependent.state != waiting {
			continue
		}
		for _, required := range dependent.needs {
			outcome, cause := required.judge(required.tally(dependent.Host))
			if outcome == unsatisfiable && cause != nil {
				return cause.Error()
			}
		}
	}
	return ""
}

// workloadsAllowDrain enforces the result of Drains.ExamineDrain: drains never cover all replicas of a workload
// together, and none starts that would stop at a last replica.
func workloadsAllowDrain(e *execution, n *task) string {
	finished := func(node string) bool { return !e.hosts[node].drain.isDraining() }
	switch v := n.eviction; {
	case v == nil, n.alreadyDrained():
	case v.hold.Why != "" && !slices.ContainsFunc(v.hold.While, finished):
		return v.hold.Why
	case e.drains.busy:
		return "the workloads of a node are being checked"
	}
	return ""
}

// earlierTurnsHaveEnded waits for the host's own previous turn, and for those that stop the whole rollout.
func earlierTurnsHaveEnded(e *execution, n *task) string {
	if e.pacer.stopped == "" && n.target.turn != nil {
		return n.TargetHost() + " is finishing its previous change"
	}
	return e.pacer.stopped
}

// turnEffect reports whether a host's turn (its period out of service) counts against the limits of disrupted hosts. If
// the turn stops the whole rollout instead, stopReason explains why. A turn may also do neither.
func turnEffect(h *hostState) (counts bool, stopReason string) {
	switch t := h.turn; {
	case h.pace.KeepsTurn:
		// This run must not end the turn, so it does not wait for it either. A lost host without an afterReady hook
		// does not hold up a full apply, so it must not hold up a limited one.
		counts = !h.outOfReach || h.pace.AfterReady.IsSet()
	case t.state == turnFailed:
		stopReason = "the rollout stopped at " + h.name
	case h.proof != nil && h.proof.order == othersFirst && h.proof.awaitsPendingSteps():
		// The host's rollback needs other hosts first.
	case t.state == turnOpen && !h.isBusy() && !h.isBack(): // the host has not recovered, and nothing works on it
		if h.pace.AfterReady.IsSet() {
			stopReason = "rollout.afterReady cannot run until " + h.name + " is repaired or removed"
		}
	case t.inherited:
		stopReason = "an earlier rollout must finish on " + h.name + " first"
	default:
		counts = true
	}
	return counts, stopReason
}

// turnsStayWithinLimits extends the limits to the hooks and the canary's pause, which hold no slot.
func turnsStayWithinLimits(e *execution, n *task) string {
	pace, outOfService := &n.target.pace, e.pacer.outOfService(n.target)
	switch g := e.groups[pace.Group]; {
	case outOfService.canaries[g.Name] != "":
		return "the canary " + outOfService.canaries[g.Name] + " must finish first"
	case outOfService.groups[g.Name] >= g.AtOnce:
		return groupIsFull(g)
	case pace.MaxInPool > 0 && outOfService.pools[pace.Pool] >= pace.MaxInPool:
		return fmt.Sprintf("at most %d of a pool's hosts may be between beforeDrain and afterReady", pace.MaxInPool)
	case pace.MaxInCluster > 0 && outOfService.inCluster >= pace.MaxInCluster:
		return fmt.Sprintf("at most %d of the hosts of all pools may be disrupted at a time", pace.MaxInCluster)
	}
	return ""
}

func oneZoneAtATime(e *execution, n *task) string {
	own := n.target.pace.Zone
	if own == "" {
		return ""
	}
	zones := e.pacer.outOfService(n.target).zones
	for _, zone := range slices.Sorted(maps.Keys(zones)) {
		if zone != "" && zone != own {
			return zones[zone] + " in zone " + zone + " is not back in service, and only one zone is changed at a time"
		}
	}
	return ""
}
