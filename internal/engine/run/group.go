package run

import (
	"maps"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// group is the run-time state of a disruption group: a set of hosts of which only a few may be disrupted at a time.
type group struct {
	plan.Group
	// unhealthy holds, for each host in the group, the reasons why it is unhealthy: step keys or reasonUnreachable. A
	// host without reasons counts as healthy.
	unhealthy map[string]map[plan.Key]bool
	// occupied and disrupted count the hosts for which hostState.occupies and hostState.disruptedIn are true.
	occupied, disrupted int
	// parked counts the occupying hosts whose drain has timed out, and waits for the others.
	parked int
	// failed holds the group's hosts that did not recover from a disruption, in this run or an earlier one.
	failed    map[string]bool
	succeeded bool              // whether any host in the group has recovered from a disruption
	passed    map[plan.Key]bool // like succeeded, but by key
	trials    *trials           // outcomes of steps, shared by all host groups
	// unproven counts the hosts that no Pod could test.
	unproven int
	// restarts holds a token for each escalation that is restarting a service. Unlike the other fields, it is used by
	// the goroutines of steps.
	restarts chan struct{}
}

// trials tracks the outcome of each step, by key, across all groups of hosts. A change that breaks the kubelet on a
// control plane node would also break it on workers.
type trials struct {
	broken  map[plan.Key]map[string]*group // by key: hosts that the step left unhealthy, with their groups
	running map[plan.Key]map[string]int    // by key and group: number of healthy hosts being disrupted
	victims map[plan.Key]string            // by key: a host that was healthy before the step, and failed
	passed  map[plan.Key]bool              // by key: whether any host recovered after the step
}

func newTrials() *trials {
	return &trials{broken: map[plan.Key]map[string]*group{}, running: map[plan.Key]map[string]int{},
		passed: map[plan.Key]bool{}, victims: map[plan.Key]string{}}
}

// recordFailure records that a host has all of a step's changes but is unhealthy. The step would probably break other
// hosts too, so a repeated apply must not roll it out further.
func (t *trials) recordFailure(step plan.Key, host string, of *group) {
	if t.broken[step] == nil {
		t.broken[step] = map[string]*group{}
	}
	t.broken[step][host] = of
}

// canaryInOtherGroup reports whether a step that has not yet succeeded on any host is being tried on a host in another
// disruption group.
func (t *trials) canaryInOtherGroup(step plan.Key, group string) bool {
	if t.passed[step] {
		return false
	}
	for other := range t.running[step] {
		if other != group {
			return true
		}
	}
	return false
}

// begin records that a step starts to disrupt a healthy host in a disruption group. The end method reverses this.
func (t *trials) begin(step plan.Key, group string) {
	if t.running[step] == nil {
		t.running[step] = map[string]int{}
	}
	t.running[step][group]++
}

func (t *trials) end(step plan.Key, group string) {
	t.running[step][group]--
	if t.running[step][group] == 0 {
		delete(t.running[step], group)
	}
}

// reasonUnreachable marks a host that cannot be reached. Its disruption group does not count the host as available,
// although it may be healthy.
const reasonUnreachable = ""

// newGroup returns the initial state of a disruption group. The argument failed lists the hosts that failed in earlier
// runs.
func newGroup(g plan.Group, failed []string, all *trials) *group {
	s := &group{
		Group: g, unhealthy: map[string]map[plan.Key]bool{}, failed: map[string]bool{},
		passed: map[plan.Key]bool{},
		trials: all, restarts: make(chan struct{}, max(1, g.AtOnce)),
	}
	for _, m := range g.Members {
		s.unhealthy[m] = map[plan.Key]bool{}
	}
	for _, m := range failed {
		s.failed[m] = true
	}
	return s
}

// forgetRecovered clears the failure of hosts that failed in an earlier run but are now healthy and have no work left.
func (g *group) forgetRecovered(atWork func(host string) bool) {
	maps.DeleteFunc(g.failed, func(host string, _ bool) bool { return g.countsOn(host) && !atWork(host) })
}

// isHealthy reports whether a host has no known failure, which means that a change could interrupt a working service.
// An unreachable host counts as healthy here.
func (g *group) isHealthy(host string) bool {
	u := g.unhealthy[host]
	return len(u) == 0 || (len(u) == 1 && u[reasonUnreachable])
}

// countsOn reports whether a host is known to be healthy, so that its group can rely on it while other hosts are
// disrupted.
func (g *group) countsOn(host string) bool { return len(g.unhealthy[host]) == 0 }

// markUnhealthy records that a host in the group is unhealthy. The reason is a step's key or reasonUnreachable.
func (g *group) markUnhealthy(host string, why plan.Key) {
	if u, member := g.unhealthy[host]; member {
		u[why] = true
	}
}

// recordOutcome records the outcome of a step on a host, in the host's health and in the state of the canaries. The
// argument conclusive is true if the outcome shows whether the change is good.
func (g *group) recordOutcome(host string, step plan.Key, conclusive, success bool) {
	if success {
		delete(g.unhealthy[host], step)
		delete(g.unhealthy[host], reasonUnreachable)
		delete(g.trials.broken[step], host)
		if len(g.unhealthy[host]) == 0 {
			delete(g.failed, host) // the host has recovered from its failure in an earlier run
		}

		// A conclusive success serves as the canary: for the group, for this step in it, and for this step everywhere.
		g.succeeded = g.succeeded || conclusive
		g.passed[step] = g.passed[step] || conclusive
		g.trials.passed[step] = g.trials.passed[step] || conclusive
		return
	}

	g.markUnhealthy(host, step)
	if conclusive {
		g.failed[host] = true
		g.trials.recordFailure(step, host, g)
	}
}
