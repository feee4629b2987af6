package run

import (
	"errors"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// pacer counts turns for the rules. Turns are counted apart from the slots of groups, so they can only delay a step,
// and a repair never waits for an afterReady command. It is empty if the run is not paced.
type pacer struct {
	active bool
	// drained lists the hosts that were drained before the run.
	drained []*hostState
	// tried holds the changes that have had their canary, and zone is the zone of the latest turn.
	tried map[groupChange]bool
	zone  string

	// countTurns derives the remaining fields. The occupancy withDrained includes the drained hosts, which have no turn
	// yet. stopped explains why no turn may begin.
	inTurn, withDrained occupancy
	stopped             string
}

// occupancy counts hosts that are out of service.
type occupancy struct {
	inCluster     int
	groups, pools map[string]int
	// canaries holds a host by group, and zones a host by zone.
	canaries, zones firstHosts
}

func newOccupancy() occupancy {
	return occupancy{groups: map[string]int{}, pools: map[string]int{}, canaries: firstHosts{}, zones: firstHosts{}}
}

// firstHosts holds, for each key, the host whose name sorts first. A message then names the same host in whatever order
// the hosts were added.
type firstHosts map[string]string

func (f firstHosts) add(key, host string) {
	if first, found := f[key]; !found || host < first {
		f[key] = host
	}
}

func (o *occupancy) add(host string, p plan.Pace, canary bool) {
	o.groups[p.Group]++
	o.zones.add(p.Zone, host)
	o.pools[p.Pool]++
	if p.MaxInCluster > 0 && !p.KeepsTurn {
		o.inCluster++
	}
	if canary {
		o.canaries.add(p.Group, host)
	}
}

// initPacer gives each host its rollout settings (hooks, pauses, and limits by pool and zone), and notes the hosts that
// this run cannot finish. It also takes over the turns (periods out of service) that earlier runs left open.
func (e *execution) initPacer(p *plan.Plan) {
	if e.o.Turns == nil || p.Pacing == nil {
		return
	}
	openTurns := e.o.Turns.OpenTurns()
	if len(p.Pacing)+len(openTurns) == 0 {
		return
	}

	e.pacer = pacer{active: true, tried: map[groupChange]bool{}}
	for name, pace := range p.Pacing {
		h := e.host(name)
		h.pace = pace
		h.paced = e.o.Turns.Covers(name)
	}

	for _, step := range e.order {
		if step.state == waiting && step.alreadyDrained() {
			e.pacer.drained = append(e.pacer.drained, step.target)
		}
		// The host cannot return to service if the plan marks the step for one of its services as failed.
		if p.Failed[step.StepID] != nil && step.Group != "" {
			step.target.outOfReach = true
		}
	}

	for name := range p.Unobserved() {
		e.host(name).outOfReach = true
	}

	for _, name := range slices.Sorted(maps.Keys(openTurns)) {
		e.setTurn(e.host(name), &hostTurn{canary: openTurns[name].Canary, inherited: true, awaitsSteps: true,
			recorded: true, begin: noHook}) // the earlier run has already run the beforeDrain hook
	}
}

// outOfService returns the hosts that count against a new turn of h. Drained nodes must not wait for each other.
func (p *pacer) outOfService(h *hostState) *occupancy {
	if h.stillDrained() {
		return &p.inTurn
	}
	return &p.withDrained
}

// inCurrentZone reports whether a step continues the zone of the latest turn.
func (e *execution) inCurrentZone(n *task) bool {
	return e.pacer.zone != "" && n.target.pace.Zone == e.pacer.zone
}

// countTurns recomputes what the rules read from e.pacer: how many hosts are out of service in each group, pool and
// zone, and whether a turn has stopped the rollout. It keeps two counts: inTurn has the hosts whose turn has begun, and
// withDrained also has those that were drained before this run and still wait for their turn.
func (e *execution) countTurns() {
	p := &e.pacer
	if !p.active {
		return
	}
	p.inTurn = newOccupancy()
	p.withDrained = newOccupancy()
	p.stopped = ""
	for _, h := range e.inTurn {
		counts, stopReason := turnEffect(h)
		p.stopped = max(p.stopped, stopReason) // of several reasons, always pick the same one
		if counts {
			// A canary whose drain has timed out lets another host take that role.
			drainTimedOut := h.drain != nil && h.drain.eviction.parked
			canary := h.turn.canary && !drainTimedOut
			p.inTurn.add(h.name, h.pace, canary)
			p.withDrained.add(h.name, h.pace, canary)
		}
	}

	for _, h := range p.drained {
		if h.stillDrained() {
			const canary = false // only a host in its turn can be one
			p.withDrained.add(h.name, h.pace, canary)
		}
	}

	// A failed host keeps its zone occupied, so that the rollout does not move on to another zone.
	for _, g := range e.groups {
		for name := range g.failed {
			zone := e.host(name).pace.Zone
			p.inTurn.zones.add(zone, name)
			p.withDrained.zones.add(zone, name)
		}
	}
}

// repairsDespiteStop reports whether a repair may start although the rollout stopped before its prerequisites. That is
// the case if it needs only some replicas of a service, such as any API server, and enough of them run unchanged.
func (e *execution) repairsDespiteStop(n *task, c need) bool {
	if e.pacer.stopped == "" || c.AtLeast == 0 || !n.down() || !n.harmless() {
		return false
	}
	healthy := 0
	for _, other := range c.of {
		unchanged := other.state == waiting || other.state == ready || other.state == skipped ||
			errors.Is(other.err, ErrNotBegun)
		if other.state == done || (other.Group != "" && unchanged && !other.down()) {
			healthy++
		}
	}
	return healthy >= c.Needed()
}

// unblockTurns lets inherited turns end although their hosts have steps left, because those steps wait for other
// hosts. It reports whether there was such a turn.
func (e *execution) unblockTurns() (changed bool) {
	for _, h := range e.inTurn {
		changed = changed || h.turn.awaitsSteps
		h.turn.awaitsSteps = false
	}
	return changed
}
