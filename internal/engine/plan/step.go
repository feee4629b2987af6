// Package plan describes changes before they are made. It defines steps with their resources, prerequisites and
// disruption limits, and computes the difference between the observed and the desired state. It
// opens no connections and changes nothing.
package plan

import (
	"cmp"
	"slices"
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
	// NodeKey is set by NodeStep.
	NodeKey Key
	Phase   Phase
	// Application names the user's application that the step applies, if any. Such a step may fail or be blocked
	// without delaying the cluster's own steps, except those that require it. A step that serves several applications
	// has its own name here, and is Shared.
	Application string
	Shared      bool
	// Action is nil for a step that only applies its resources.
	Action    Action
	Resources []resource.Resource
	Order
	Disruption
	Health
	// Inherited is computed by Wire. Authors of steps leave it empty.
	Inherited Inherited
}

// Order states when a step may start.
type Order struct {
	// Requires lists the conditions that must hold before the step starts.
	Requires []Prerequisite
	// Needs lists the goals (named states) that must be reached before the step starts. Provides lists the goals that
	// the step helps to reach. Wire replaces both with conditions.
	Needs, Provides []Goal
	// NeedsToInstall is like Needs, but does not hold back the change or removal of an installed application, which may
	// be why these goals are not reached. It still does so in a run that has changed an application that they require.
	NeedsToInstall []Goal
	// Replaces lists resources on other hosts that this step's host no longer needs once the step is done. If those
	// resources are orphaned, they are removed only after this step.
	Replaces []resource.ID
}

// Disruption states which host and services a step interrupts, and for how long.
type Disruption struct {
	// Group names the disruption group of the host that the step disrupts (see Step.TargetHost). It is empty if the
	// step disrupts no host. The limits of OtherGroups must also allow the step to start.
	Group       string
	OtherGroups []string
	// Rollout names the group in which the step takes its turn even if it stops no service; see StepChange.Rolls.
	Rollout string
	// KillsPods marks a repair that stops Pods which have outlived the broken service.
	KillsPods bool
	// Target names another host that the step acts on or waits for, if any. The step fails if that host becomes
	// unreachable.
	Target string
	// Together names a resource that hosts must change together to keep working. The step does not roll if it changes.
	Together resource.ID
	// Disconnects names a resource whose change takes the API away from the workers that are not reconfigured too.
	Disconnects resource.ID
	// Leaves names the host that this step helps to remove from the cluster, if any.
	Leaves string
	// Until names the step that ends the disruption, if it outlasts this step. For example, a drain lasts until the
	// node is uncordoned.
	Until StepID
	// Uncordons marks a step that may end the drain of an earlier run. It waits until the host has passed its test.
	Uncordons bool
	// Stops and Restarts list the services on the step's own host that the step interrupts, each identified by its
	// goal. The step waits for those in Restarts to become healthy again. Wire replaces both with Step.Inherited.
	Stops, Restarts []Goal
	// Outages lists the service replicas, such as etcd members, that the step stops if it is disruptive.
	Outages []Outage
	// Leads marks a step that restarts the leader of a replicated service, whose host is therefore disrupted last.
	Leads bool
}

// Health states what must work before a step is done. Otherwise the step fails, and its dependents do not run.
type Health struct {
	// Ensures and Restores list the probes that must pass once the resources are applied. Only those in Ensures are
	// also checked during planning.
	Ensures, Restores []resource.Probe
	// Timeout, if not zero, replaces the runner's time limits for the probes and for retries.
	Timeout time.Duration
	// HealthyFor is the minimum time for which the probes must keep passing. It is meant for changes that other
	// components react to with a delay.
	HealthyFor time.Duration
	// Steady, if true, makes the next steps on the same host wait until this step's probes have kept passing for a
	// while. By default they start as soon as the probes pass.
	Steady bool
}

// TargetHost returns the host that the step disrupts: Target if it is set, otherwise the step's own host.
func (s Step) TargetHost() string { return cmp.Or(s.Target, s.Host) }

// Groups returns the step's own and inherited disruption groups, starting with Group, which may be empty.
func (s Step) Groups() []string {
	return slices.Concat([]string{s.Group}, s.OtherGroups, s.Inherited.Groups)
}

// AllOutages returns the step's own and inherited outages.
func (s Step) AllOutages() []Outage { return slices.Concat(s.Outages, s.Inherited.Outages) }

// Probes returns the step's own and inherited probes.
func (s Step) Probes() []resource.Probe {
	return slices.Concat(s.Ensures, s.Restores, s.Inherited.Probes)
}

// Prerequisite lists steps that another step waits for. It is met while enough of the listed steps are done and
// healthy, and fails when too few of them can still succeed.
type Prerequisite struct {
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
	// ToInstall marks a condition from Order.NeedsToInstall.
	ToInstall bool
	// Unnamed is set if Name only lists the IDs of the steps. Users see the names from Step.Display instead.
	Unnamed bool
}

// Needed returns the number of steps that must be done.
func (c Prerequisite) Needed() int {
	if c.AtLeast == 0 {
		return len(c.Of)
	}
	return min(c.AtLeast, len(c.Of))
}

// After returns a condition that holds when all the given steps are done.
func After(ids ...StepID) Prerequisite {
	name := ""
	for i, id := range ids {
		if i > 0 {
			name += ", "
		}
		name += id.String()
	}
	return Prerequisite{Name: name, Of: ids, Unnamed: true}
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
	// StopAfter is the number of failed hosts at which the rollout stops. Zero means no limit. Until a canary has
	// passed, the first healthy host that fails stops it, unless the change is Urgent.
	StopAfter int
	Urgent    bool
}
