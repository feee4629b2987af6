// Package plan is what shall be done, before it is done: steps with their resources, what they have to wait for, what
// they may disrupt; and the difference between what was observed and what shall be, as users read it. It is pure: it
// connects to nothing and does nothing.
package plan

import (
	"cmp"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// StepID names a step.
type StepID struct {
	Host string `json:"host"`
	Name string `json:"name"` // "containerd"; unique on a host
}

func (id StepID) String() string { return id.Host + " " + id.Name }

// Step is the unit of order and progress: some resources of one host, in order.
type Step struct {
	StepID
	Resources []resource.Resource
	// Ensures is what has to be healthy when the resources are as they shall be. A step of which that does not come
	// true has failed; nothing builds on it.
	Ensures []resource.Probe
	// Requires has to hold before the step starts.
	Requires []Condition
	// Needs are goals that have to be reached before it starts, and Provides those that it is part of. Wire makes
	// conditions of them.
	Needs, Provides []Goal
	// Stops lists goals of the step's own host that it interrupts. Wire gives the step the groups and outages of their
	// providers, and lists the providers in Affects.
	Stops []Goal
	// Restarts is like Stops, but the step also waits for the goals to hold again: Wire adds their probes to Restores.
	Restarts []Goal
	Affects  []StepID
	// Outages lists the instances of replicated services that the step stops if it is disruptive.
	Outages []Outage
	// Restores has to be healthy again before it is done. Unlike Ensures, it says nothing of the step beforehand.
	Restores []resource.Probe
	// OtherGroups have to admit it besides Group.
	OtherGroups []string
	// Leads says that it restarts the leader of etcd, whose host takes its turn last therefore.
	Leads bool
	// Steady has the next steps on its host wait until that stayed healthy. After others they begin as soon as it is
	// healthy.
	Steady bool
	// HealthyFor is how long that has to stay healthy at least, for changes that others act on late.
	HealthyFor time.Duration
	// Group is the name of the group whose member the step disrupts (Member); empty if it disrupts none.
	Group string
	// Until is the step that ends the disruption, where that is not its own end: one that drains a node, until it is
	// back.
	Until StepID
	// Replaces are resources of other hosts that its host needs no more once it is done: where they are no longer
	// wanted, they go after it.
	Replaces []resource.ID
	// About is the host that it waits for, where that is not its own: when that one is lost, the step fails. It is
	// empty of most.
	About string
	// Leaves is the name of the host whose leaving the cluster it is part of; empty for all other steps.
	Leaves string
	// Reset says that everything goes that Kubewright put on its host. Such a step has no resources.
	Reset bool
	// Incomplete marks a placeholder for steps of its host that could not be computed. Resources that no step mentions
	// are then not known to be orphaned, so the host gets no cleanup.
	Incomplete bool
}

// Member is the host that the step disrupts: the one that it is about, or its own.
func (s Step) Member() string { return cmp.Or(s.About, s.Host) }

// Condition holds while enough of some steps are done and what they ensure is healthy. It fails when too few are left
// that could still come true.
type Condition struct {
	// Name as users read it: "containerd of m1 answers".
	Name string
	Of   []StepID
	// AtLeast is how many; 0 is all of them.
	AtLeast int
	// Mostly has it hold when none of them is still to come, and at most a tenth of them, or one, is not done.
	Mostly bool
}

// Needed is how many steps have to be done for it.
func (c Condition) Needed() int {
	if c.AtLeast == 0 {
		return len(c.Of)
	}
	return min(c.AtLeast, len(c.Of))
}

// After is the condition that all of some steps are done.
func After(ids ...StepID) Condition {
	name := ""
	for i, id := range ids {
		if i > 0 {
			name += ", "
		}
		name += id.String()
	}
	return Condition{Name: name, Of: ids}
}

// Group rules how many of its members are disrupted at once.
type Group struct {
	Name    string
	Members []string // hosts
	// AtOnce is how many members may be disrupted at once; at least 1.
	AtOnce int
	// MinHealthy is how many members have to stay healthy: a member that is healthy is disrupted only if this many
	// others are.
	MinHealthy int
	// Canary has one member go first, alone.
	Canary bool
	// StopAfter is after how many failed members no further one is disrupted; 0 is never.
	StopAfter int
}
