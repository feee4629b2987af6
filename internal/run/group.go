package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/plan"
)

// group is the state of a group while a plan is executed.
type group struct {
	plan.Group
	// why members are unhealthy: the names of steps, or gone; others are taken to be healthy
	unhealthy map[string]map[string]bool
	disrupted map[string]int // members that were healthy and are being worked on: how many steps do
	// members that were disrupted and did not become healthy again, in this run or before
	failed    map[string]bool
	succeeded bool    // one was disrupted and became healthy again
	trials    *trials // of all groups
}

// trials are what is known of steps by their names, whatever group their hosts are of: what ends the kubelet of a
// control plane ends those of workers.
type trials struct {
	broken map[string]map[string]*group // hosts that have what a step brings and are not healthy, with their groups
	at     map[string]map[string]int    // in which groups healthy members are disrupted by it now: how many
	passed map[string]bool              // one was disrupted by it and became healthy again
}

func newTrials() *trials {
	return &trials{broken: map[string]map[string]*group{}, at: map[string]map[string]int{}, passed: map[string]bool{}}
}

// fails notes that a member has all that a step brings, and is not healthy: most likely others would not be by it
// either. Who applies again what broke one host shall not break the next by that.
func (t *trials) fails(step, host string, of *group) {
	if t.broken[step] == nil {
		t.broken[step] = map[string]*group{}
	}
	t.broken[step][host] = of
}

// elsewhere says whether a step is tried for the first time in another group now.
func (t *trials) elsewhere(step, group string) bool {
	if t.passed[step] {
		return false
	}
	for other := range t.at[step] {
		if other != group {
			return true
		}
	}
	return false
}

// begin and end note that a healthy member is disrupted by a step.
func (t *trials) begin(step, group string) {
	if t.at[step] == nil {
		t.at[step] = map[string]int{}
	}
	t.at[step][group]++
}

func (t *trials) end(step, group string) {
	if t.at[step][group]--; t.at[step][group] == 0 {
		delete(t.at[step], group)
	}
}

// gone is why a member is not counted on that does not answer. It may be healthy all the same.
const gone = ""

// newGroup is a group of which some members failed in runs before.
func newGroup(g plan.Group, failed []string, all *trials) *group {
	s := &group{
		Group: g, unhealthy: map[string]map[string]bool{}, disrupted: map[string]int{}, failed: map[string]bool{},
		trials: all,
	}
	for _, m := range g.Members {
		s.unhealthy[m] = map[string]bool{}
	}
	for _, m := range failed {
		s.failed[m] = true
	}
	return s
}

// recovered has those count again that failed in runs before, and are healthy now with nothing left to do.
func (g *group) recovered(atWork func(host string) bool) {
	maps.DeleteFunc(g.failed, func(host string, _ bool) bool { return g.countsOn(host) && !atWork(host) })
}

// isHealthy says whether a member is healthy as far as is known, so that work on it may disrupt it.
func (g *group) isHealthy(host string) bool {
	u := g.unhealthy[host]
	return len(u) == 0 || len(u) == 1 && u[gone]
}

// countsOn says whether others may be disrupted because a member is healthy.
func (g *group) countsOn(host string) bool { return len(g.unhealthy[host]) == 0 }

// markUnhealthy notes that a member is not, because of a step or because it is gone.
func (g *group) markUnhealthy(host, why string) {
	if u, member := g.unhealthy[host]; member {
		u[why] = true
	}
}

// broken are the hosts that speak against having a step on another one, sorted. Those of other groups do only if they
// were healthy until they were disrupted: of thousands of workers, one is always broken for a reason of its own.
func (g *group) broken(host, step string) []string {
	all := maps.Clone(g.failed)
	for other, of := range g.trials.broken[step] {
		if of == g || of.failed[other] {
			all[other] = true
		}
	}
	delete(all, host)
	return slices.Sorted(maps.Keys(all))
}

// refusal returns why a host cannot have a disruption slot for a step now, or "" if it can. MinHealthy applies only to
// a host that is counted.
func (g *group) refusal(host, step string, counted bool) string {
	broken, tooFew := g.broken(host, step), g.tooFew(host)
	switch {
	case g.StopAfter > 0 && len(broken) >= g.StopAfter:
		return few(broken) + " failed, so no further one is disrupted"
	case counted && tooFew != "":
		return tooFew
	case len(g.disrupted) >= g.AtOnce:
		return fmt.Sprintf("%d of the %s may be disrupted at once", g.AtOnce, g.Name)
	case g.Canary && !g.succeeded && len(g.disrupted) > 0:
		return fmt.Sprintf("one of the %s goes first, alone", g.Name)
	case g.trials.elsewhere(step, g.Name):
		return "the first host that gets it shows whether it goes well"
	}
	return ""
}

// tooFew says that the others are not enough without a member; empty if they are.
func (g *group) tooFew(host string) string {
	others := 0
	for m := range g.unhealthy {
		if others >= g.MinHealthy {
			break
		}
		if m != host && g.countsOn(m) {
			others++
		}
	}
	if others >= g.MinHealthy {
		return ""
	}
	return fmt.Sprintf("%d of the other %s are healthy, and %d have to be while it is disrupted", others, g.Name,
		g.MinHealthy)
}

// few names some hosts.
func few(hosts []string) string {
	const most = 5
	if more := len(hosts) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(hosts[:most], ", "), more)
	}
	return strings.Join(hosts, ", ")
}

// holdsSlot reports whether a step is disrupting a host already.
func (g *group) holdsSlot(host string) bool { return g.disrupted[host] > 0 }

// take gives a host a disruption slot for a step, or lets the step share the one that the host holds.
func (g *group) take(host, step string) {
	g.disrupted[host]++
	g.trials.begin(step, g.Name)
}

func (g *group) release(host, step string) {
	if g.disrupted[host]--; g.disrupted[host] == 0 {
		delete(g.disrupted, host)
	}
	g.trials.end(step, g.Name)
}

// end records the outcome of a step. Disrupted reports whether the step holds a slot.
func (g *group) end(host, step string, disrupted, success bool) {
	if disrupted {
		g.release(host, step)
	}
	if success {
		delete(g.unhealthy[host], step)
		delete(g.unhealthy[host], gone)
		delete(g.trials.broken[step], host)
		if len(g.unhealthy[host]) == 0 {
			delete(g.failed, host) // what failed in a run before is done
		}
		g.succeeded = g.succeeded || disrupted
		g.trials.passed[step] = g.trials.passed[step] || disrupted
		return
	}
	g.markUnhealthy(host, step)
	if disrupted {
		g.failed[host] = true
		g.trials.fails(step, host, g)
	}
}
