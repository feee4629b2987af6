// Package plan describes changes before they are made. It defines steps with their resources, prerequisites and
// disruption limits, computes the difference between the observed and the desired state, and renders it for users. It
// opens no connections and changes nothing.
package plan

import (
	"cmp"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// StepID identifies a step.
type StepID struct {
	Host string `json:"host"`
	Name string `json:"name"` // for example "container runtime"; unique per host
}

func (id StepID) String() string { return id.Host + " " + id.Name }

// Step is the unit of ordering and progress: a list of resources that are applied in order on one host.
type Step struct {
	StepID
	Resources []resource.Resource
	// Ensures lists the probes that must pass once the resources are applied. If they do not, the step fails and its
	// dependents do not run.
	Ensures []resource.Probe
	// Requires lists the conditions that must hold before the step starts.
	Requires []Condition
	// Needs lists the goals (named states) that must be reached before the step starts. Provides lists the goals that
	// the step helps to reach. The Wire function converts both into dependencies between steps.
	Needs, Provides []Goal
	// Stops lists the services on the step's own host that the step interrupts, each identified by its goal. The Wire
	// function gives the step the disruption groups and replica checks of the steps that set up these services, and
	// lists those steps in Affects.
	Stops []Goal
	// Restarts lists services that the step interrupts, as Stops does, but the step also waits for them to become
	// healthy again: the Wire function adds their probes to Restores.
	Restarts []Goal
	Affects  []StepID
	// Outages lists the service replicas, such as etcd members, that the step stops if it is disruptive.
	Outages []Outage
	// Restores lists probes that must pass again before the step is done. Unlike the probes in Ensures, they are not
	// checked during planning.
	Restores []resource.Probe
	// OtherGroups lists further disruption groups, besides Group, whose limits must allow the step to start.
	OtherGroups []string
	// Leads marks a step that restarts the etcd leader, whose host is therefore disrupted last.
	Leads bool
	// Steady, if true, makes the next steps on the same host wait until this step's probes have kept passing for a
	// while. By default they start as soon as the probes pass.
	Steady bool
	// HealthyFor is the minimum time for which the probes must keep passing. It is meant for changes that other
	// components react to with a delay.
	HealthyFor time.Duration
	// Group names the disruption group of the host that the step disrupts (see Member). It is empty if the step
	// disrupts no host.
	Group string
	// Until names the step that ends the disruption, if it outlasts this step. For example, a drain lasts until the
	// node is uncordoned.
	Until StepID
	// Replaces lists resources on other hosts that this step's host no longer needs once the step is done. If those
	// resources are orphaned, they are removed only after this step.
	Replaces []resource.ID
	// About names another host that the step acts on or waits for, if any. The step fails if that host becomes
	// unreachable.
	About string
	// Leaves names the host that this step helps to remove from the cluster, if any.
	Leaves string
	// Reboot is set if the step's changes reboot its host, so that its connection is expected to drop.
	Reboot *Reboot
	// ShowsOutput marks a step whose progress messages are the output of a user's command. Each line becomes a note.
	ShowsOutput bool
	// Application names the user's manifest or chart that the step applies, if any. Such a step may fail or be blocked
	// without delaying the cluster's own steps, which must not depend on it. A step that serves several entries has its
	// own name here.
	Application string
	// Reset marks a step that removes everything Kubewright installed on the host. Such a step has no resources.
	Reset bool
	// WithData, with Reset, also deletes etcd data that was not released, and resets the host whatever was observed on
	// it. Only "kubewright reset" sets it.
	WithData bool
	// Incomplete marks a placeholder for steps of its host that could not be computed. Resources that no step mentions
	// are then not known to be orphaned, so the host gets no cleanup.
	Incomplete bool
	// Unavailable marks a step whose resources could not be computed, for a reason that a blocking finding reports.
	// The step fails although it has no changes.
	Unavailable bool
}

// Reboot describes how a step waits for its host to reboot.
type Reboot struct {
	// Booted passes once the host has booted again. It returns an error if no reboot is under way.
	Booted resource.Probe
	// Timeout limits the wait for Booted.
	Timeout time.Duration
}

// Member returns the host that the step disrupts: About if it is set, otherwise the step's own host.
func (s Step) Member() string { return cmp.Or(s.About, s.Host) }

// Condition is a prerequisite of a step. It is met while enough of the listed steps are done and healthy, and fails
// when too few of them can still succeed.
type Condition struct {
	// Name is shown to users while a step waits for the condition.
	Name string
	Of   []StepID
	// AtLeast is the number of steps that must be done. Zero means all of them.
	AtLeast int
	// Mostly makes the condition hold once all its steps have ended and at most a tenth of them, rounded up, failed.
	Mostly bool
	// Ended makes the condition hold once all its steps have ended, even if they failed. It orders steps that do not
	// depend on each other.
	Ended bool
}

// Needed returns the number of steps that must be done.
func (c Condition) Needed() int {
	if c.AtLeast == 0 {
		return len(c.Of)
	}
	return min(c.AtLeast, len(c.Of))
}

// After returns a condition that holds when all the given steps are done.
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

// Group limits how many of its member hosts are disrupted at a time.
type Group struct {
	Name    string
	Members []string // host names
	// AtOnce is the maximum number of members that are disrupted at a time. It must be at least 1.
	AtOnce int
	// MinHealthy is the number of other hosts in the group that must be healthy before a healthy host is disrupted.
	MinHealthy int
	// Canary, if true, requires a change to succeed on one host of the group before any other host is disrupted.
	Canary bool
	// StopAfter is the number of failed hosts at which the rollout stops. Zero means no limit.
	StopAfter int
}
