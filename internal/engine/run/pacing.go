package run

import (
	"errors"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// This file decides when a host may begin its turn; hostturn.go runs the turn. Turns are counted apart from the slots
// of groups, so they can only delay a step, and a repair never waits for an afterReady command.

// pacer holds the state of all turns. It is empty if the run is not paced.
type pacer struct {
	paces plan.Pacing
	turns map[string]*hostTurn // by host
	ends  chan turnEnd
	// steps holds the steps that concern each host.
	steps map[string][]*node
	// outOfReach holds the hosts that this run cannot finish.
	outOfReach map[string]bool
	// resumed lists the drains of nodes that were drained before the run.
	resumed []*node
	// tried holds the changes that have had their canary, and zone is the zone of the latest turn.
	tried map[turn]bool
	zone  string

	// countTurns derives the remaining fields. The occupancy withDrained includes the drained hosts, which have no turn
	// yet. stopped explains why no turn may begin.
	inTurn, withDrained occupancy
	drained             map[string]bool
	stopped             string
}

// occupancy counts hosts that are out of service.
type occupancy struct {
	inCluster     int
	groups, pools map[string]int
	// canaries holds a host by group, and zones a host by zone.
	canaries, zones map[string]string
}

func newOccupancy() occupancy {
	return occupancy{groups: map[string]int{}, pools: map[string]int{}, canaries: map[string]string{},
		zones: map[string]string{}}
}

func (o *occupancy) add(host string, p plan.Pace, canary bool) {
	o.groups[p.Group]++
	o.zones[p.Zone] = host
	o.pools[p.Pool]++
	if p.MaxInCluster > 0 && !p.KeepsTurn {
		o.inCluster++
	}
	if canary {
		o.canaries[p.Group] = host
	}
}

// refusal returns why one more host of a group may not go out of service, or "" if it may.
func (o *occupancy) refusal(p plan.Pace, g *group) string {
	switch {
	case o.canaries[g.Name] != "":
		return "the canary " + o.canaries[g.Name] + " must finish first"
	case o.groups[g.Name] >= g.AtOnce:
		return fmt.Sprintf("at most %d of the %s may be disrupted at a time", g.AtOnce, g.Name)
	case p.MaxInPool > 0 && o.pools[p.Pool] >= p.MaxInPool:
		return fmt.Sprintf("at most %d of a pool's hosts may be between beforeDrain and afterReady", p.MaxInPool)
	case p.MaxInCluster > 0 && o.inCluster >= p.MaxInCluster:
		return fmt.Sprintf("at most %d of the hosts of all pools may be disrupted at a time", p.MaxInCluster)
	}
	for zone, host := range o.zones {
		if p.Zone != "" && zone != "" && zone != p.Zone {
			return host + " in zone " + zone + " is not back in service, and only one zone is changed at a time"
		}
	}
	return ""
}

// initPacer sets up the pacing of a plan, and takes over the turns that earlier runs left open.
func (e *execution) initPacer(p *plan.Plan) {
	if e.o.Turns == nil || p.Pacing == nil {
		return
	}
	open := e.o.Turns.OpenTurns()
	if len(p.Pacing)+len(open) == 0 {
		return
	}
	e.pacer = pacer{paces: p.Pacing, turns: map[string]*hostTurn{}, ends: make(chan turnEnd),
		steps: map[string][]*node{}, outOfReach: map[string]bool{},
		tried: map[turn]bool{}}
	for _, n := range e.order {
		if n.state != waiting || n.Scope() == plan.ClusterScope {
			continue
		}
		e.pacer.steps[n.Member()] = append(e.pacer.steps[n.Member()], n)
		if n.resumed() {
			e.pacer.resumed = append(e.pacer.resumed, n)
		}
	}
	for host := range p.Missing {
		e.pacer.outOfReach[host] = true
	}
	for id := range p.Failed {
		if n := e.nodes[id]; n.Group != "" {
			e.pacer.outOfReach[n.Member()] = true
		}
	}
	for host, record := range open {
		e.pacer.turns[host] = &hostTurn{host: host, Pace: p.Pacing[host], canary: record.Canary, inherited: true,
			awaitsSteps: true, recorded: true, begin: noHook}
	}
}

// isVital reports whether a step concerns a host's services or its Node, unlike, for example, its backup timer.
func (n *node) isVital() bool { return n.Group != "" || n.Scope() == plan.NodeScope }

// needsTurn reports whether a step that has work may run only during its host's turn.
func (e *execution) needsTurn(n *node) bool {
	p, paced := e.pacer.paces[n.Member()]
	if !paced || p.Down || n.resumed() || n.Leaves != "" || !e.o.Turns.Covers(n.Member()) {
		return false
	}
	// Any change to an unhealthy host may be part of its repair, except for a drain.
	return (n.takesTurn() || n.Action == plan.Command{}) && (!e.sick[n.Member()] || n.until != nil)
}

// inCurrentZone reports whether a step continues the zone of the latest turn.
func (e *execution) inCurrentZone(n *node) bool {
	return e.pacer.zone != "" && e.pacer.paces[n.Member()].Zone == e.pacer.zone
}

// paceRefusal returns why a step must wait for its host's turn, or "" if it may start.
func (e *execution) paceRefusal(n *node) string {
	if !e.needsTurn(n) {
		return ""
	}
	host := n.Member()
	switch p, own := e.pacer.paces[host], e.pacer.turns[host]; {
	case own != nil && own.state == turnOpen:
		return ""
	case e.pacer.stopped != "":
		return e.pacer.stopped
	case own != nil:
		return host + " is finishing its previous change"
	case e.pacer.drained[host]: // drained nodes must not wait for each other
		return e.pacer.inTurn.refusal(p, e.groups[p.Group])
	default:
		return e.pacer.withDrained.refusal(p, e.groups[p.Group])
	}
}

// countTurns updates the counts that paceRefusal reads.
func (e *execution) countTurns() {
	p := &e.pacer
	if p.turns == nil {
		return
	}
	p.inTurn, p.withDrained, p.drained, p.stopped = newOccupancy(), newOccupancy(), map[string]bool{}, ""
	for host, t := range p.turns {
		switch proof := e.proofs[host]; {
		case t.KeepsTurn:
			p.inTurn.add(host, t.Pace, t.canary)
			p.withDrained.add(host, t.Pace, t.canary)
		case t.state == turnFailed:
			p.stopped = max(p.stopped, "the rollout stopped at "+host) // max makes the choice repeatable
		case proof != nil && proof.yields && proof.awaitsRemedies(): // the host's rollback needs other hosts first
		case t.state == turnOpen && !e.isBusy(t) && !e.isBack(host):
			if t.AfterReady.IsSet() {
				p.stopped = max(p.stopped, "rollout.afterReady cannot run until "+host+" is repaired or removed")
			}
		case t.inherited:
			p.stopped = max(p.stopped, "an earlier rollout must finish on "+host+" first")
		default:
			p.inTurn.add(host, t.Pace, t.canary)
			p.withDrained.add(host, t.Pace, t.canary)
		}
	}
	for _, n := range p.resumed {
		if host := n.Member(); len(n.slots) > 0 && p.turns[host] == nil {
			p.drained[host] = true
			p.withDrained.add(host, p.paces[host], false)
		}
	}
	for _, g := range e.groups {
		for host := range g.failed {
			p.inTurn.zones[p.paces[host].Zone], p.withDrained.zones[p.paces[host].Zone] = host, host
		}
	}
}

// isBusy reports whether a host is still being changed or tested.
func (e *execution) isBusy(t *hostTurn) bool {
	if p := e.proofs[t.host]; p != nil && (p.due || p.cancel != nil) {
		return true
	}
	steps := e.pacer.steps[t.host]
	return slices.ContainsFunc(steps, func(n *node) bool {
		// A turn spans the steps between two disruptions. A repair does not count, because it may need the next host.
		bridges := n.state == running && len(n.change.Unhealthy) == 0 && (n.isVital() || e.hasTurnsLeft(t.host))
		return len(n.slots) > 0 || bridges || t.awaitsSteps && n.state < done
	})
}

func (e *execution) hasTurnsLeft(host string) bool {
	return slices.ContainsFunc(e.pacer.steps[host], func(n *node) bool { return n.state < running && e.needsTurn(n) })
}

// isBack reports whether a host that is no longer busy is back in service.
func (e *execution) isBack(host string) bool {
	if p := e.proofs[host]; p != nil && p.failed || e.pacer.outOfReach[host] {
		return false
	}
	return !slices.ContainsFunc(e.pacer.steps[host], func(n *node) bool {
		staysDrained := n.until != nil && n.state == done && n.until.state != done
		return staysDrained || n.state == failed && (n.isVital() || n.rollout != nil)
	})
}

// repairsDespiteStop reports whether a repair may start although the rollout stopped before its prerequisites. That is
// the case if it needs only some replicas of a service, such as any API server, and enough of them run unchanged.
func (e *execution) repairsDespiteStop(n *node, c need) bool {
	if e.pacer.stopped == "" || c.AtLeast == 0 || !n.down() || !n.harmless() {
		return false
	}
	healthy := 0
	for _, other := range c.of {
		unchanged := other.state == waiting || other.state == ready || other.state == skipped ||
			errors.Is(other.err, errNotBegun)
		if other.state == done || other.Group != "" && unchanged && !other.down() {
			healthy++
		}
	}
	return healthy >= c.Needed()
}

// unblockTurns lets inherited turns end although their hosts have steps left, because those steps wait for other
// hosts. It reports whether there was such a turn.
func (e *execution) unblockTurns() (changed bool) {
	for _, t := range e.pacer.turns {
		changed, t.awaitsSteps = changed || t.awaitsSteps, false
	}
	return changed
}
