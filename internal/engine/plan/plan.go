package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// Verb is the kind of change made to a resource.
type Verb string

// The verbs.
const (
	Create Verb = "create"
	Update Verb = "update"
	Remove Verb = "remove"
)

// ResourceChange describes the planned change of one resource.
type ResourceChange struct {
	Resource resource.ID       `json:"resource"`
	Action   Verb              `json:"action"`
	Changes  []resource.Change `json:"changes,omitempty"`
	// stops is true for a removal that stops a running service. The field is not part of the plan's JSON or digest.
	stops bool
}

func (r ResourceChange) disturbs() bool {
	return r.stops || slices.ContainsFunc(r.Changes, func(c resource.Change) bool { return c.Disturbs })
}

// Remark is an observation about one resource. Unlike a Finding, it has no host, severity or remedy; its meaning
// depends on which list of a StepChange holds it.
type Remark struct {
	Resource resource.ID `json:"resource"`
	Text     string      `json:"text"`
	// Reason is set for a failing probe.
	Reason  condition.Reason `json:"reason,omitempty"`
	failure condition.Condition
}

// StepChange describes the planned changes of one step.
type StepChange struct {
	Step    `json:"-"`
	ID      StepID           `json:"step"`
	Changes []ResourceChange `json:"changes,omitempty"`
	// Unhealthy lists the step's failing probes. They must pass once the step's changes, if any, are applied.
	Unhealthy []Remark `json:"unwell,omitempty"`
	// Escalations lists what happens if probes keep failing.
	Escalations []Escalation `json:"escalations,omitempty"`
	// Unknown lists the resources that could not be observed.
	Unknown []Remark `json:"unknown,omitempty"`
	// Blocked lists the resources that cannot be applied.
	Blocked []Remark `json:"blocked,omitempty"`
	// BlockedForNow is set if the first blocked resource may become applicable without the user's help.
	BlockedForNow bool     `json:"-"`
	Notes         []Remark `json:"notes,omitempty"`
}

// Disturbs reports whether the step stops something that is running.
func (s *StepChange) Disturbs() bool { return slices.ContainsFunc(s.Changes, ResourceChange.disturbs) }

// ofCluster reports whether a resource belongs to the cluster rather than to the host that applies it.
func ofCluster(id resource.ID) bool { return kinds.TraitsOf(id).Scope == resource.ScopeCluster }

// HasWork reports whether the step has resources to change or a failing probe to wait for.
func (s *StepChange) HasWork() bool { return len(s.Changes) > 0 || len(s.Unhealthy) > 0 }

// Plan is the difference between the observed and the desired state.
type Plan struct {
	// Steps lists the steps that have work or something to report, ordered by host and then by step. Those of
	// applications come last.
	Steps []StepChange `json:"steps"`
	// Problems holds the findings made while planning.
	Problems Findings `json:"problems,omitempty"`
	// Missing holds the reason for each host that could not be observed.
	Missing map[string]string `json:"missing,omitempty"`
	// Skipped lists the workers that are left out. They are not in Missing.
	Skipped facts.Skipped `json:"skipped,omitempty"`
	// Hosts lists all hosts that the plan covers.
	Hosts []string `json:"hosts"`
	// Bundle identifies the bundle that the plan installs. It is the zero value for a plan that uses none.
	Bundle Bundle `json:"bundle,omitzero"`
	// Protected is true if deletion protection applies, so that running the plan needs the cluster's name.
	Protected bool `json:"protected,omitempty"`
	// Limited is true if the plan changes only some hosts. Left then lists the other steps that have work.
	Limited bool     `json:"limited,omitempty"`
	Left    []StepID `json:"left,omitempty"`
	// selected holds the hosts of a limited plan.
	selected map[string]bool
	// Pacing holds the rollout settings, if they apply.
	Pacing Pacing `json:"-"`
	// Groups lists the disruption groups that the steps refer to.
	Groups []Group `json:"-"`
	// Graph holds all steps, including those without changes, because other steps depend on them.
	Graph []Step `json:"-"`
	// Failed holds the steps of Graph that count as failed without running, each with the reason to give for skipping
	// its dependents.
	Failed map[StepID]error `json:"-"`
}

// Bundle identifies a bundle for all platforms.
type Bundle struct {
	Kubernetes string `json:"kubernetes"`
	Revision   int    `json:"revision"`
}

// Input holds the arguments of Make.
type Input struct {
	Steps    []Step
	Groups   []Group
	Pacing   Pacing
	Problems []Finding
	Skipped  facts.Skipped
	NotReady map[string]bool       // by host: whether its node is known to be NotReady
	Hosts    []string              // in display order
	Found    map[string]Difference // by host: how it differs from the desired state
	Untested []string              // hosts that have not passed their test since a change
	Missing  map[string]string     // by host: why it could not be observed
}

// Difference describes how a host differs from its desired state.
type Difference struct {
	steps    []StepChange
	removals []resource.ID
	running  []resource.ID
	warnings []Finding
}

// Comparison reduces observations to differences, so that the observations, which are large for thousands of hosts, can
// be discarded. The zero value is ready to use. It is safe for concurrent use.
type Comparison struct{ pool changePool }

// Compare compares the steps of a host with the state observed on that host. The result holds only the steps that have
// work or something to report.
func (all *Comparison) Compare(steps []Step, observation resource.Observation) Difference {
	diff := Difference{removals: observation.Removals, running: observation.Running}
	compared := make([]StepChange, len(steps))
	for i, s := range steps {
		compared[i] = compare(&all.pool, s, observation)
	}

	predictRestarts(compared, observation)
	dropRestartsOfNewServices(compared)
	kept := compared[:0]
	for _, c := range compared {
		c.Changes = all.pool.share(c.Name, c.Changes)
		diff.warnings = append(diff.warnings, c.revertWarnings()...)
		if c.HasWork() || len(c.Unknown)+len(c.Blocked)+len(c.Notes) > 0 {
			kept = append(kept, c)
		}
	}

	diff.steps = append(diff.steps, kept...) // a copy, so that the unchanged steps are freed
	for _, observed := range observation.Resources {
		if observed.Warning != "" {
			diff.warnings = append(diff.warnings, Finding{Message: observed.Warning, Remedy: observed.Remedy})
		}
	}
	slices.SortFunc(diff.warnings, func(a, b Finding) int { return strings.Compare(a.Message, b.Message) })
	return diff
}

// Make builds a plan from the desired steps and the observed differences. An error indicates a bug in Kubewright.
func Make(in Input) (*Plan, error) {
	if err := Check(in.Steps, in.Groups); err != nil {
		return nil, fmt.Errorf("internal error, please report it: invalid steps: %w", err)
	}

	p := &Plan{Steps: []StepChange{}, Problems: slices.Clip(in.Problems), Missing: in.Missing, Hosts: in.Hosts,
		Groups: in.Groups, Pacing: in.Pacing, Skipped: in.Skipped, Graph: slices.Clone(in.Steps)}
	byHost := IndexByHost(in.Steps)
	suspect := in.suspectHosts()
	replacedBy := replacingSteps(in.Steps)

	stepCount := 0
	for _, diff := range in.Found {
		stepCount += len(diff.steps)
	}
	p.Steps = slices.Grow(p.Steps, stepCount)

	for _, host := range in.Hosts {
		diff, observed := in.Found[host]
		if !observed {
			continue
		}
		p.Steps = append(p.Steps, diff.steps...)
		for _, w := range diff.warnings {
			w.Host = host
			p.Problems = append(p.Problems, w)
		}
		p.addRemovalSteps(host, byHost.Of(host), diff, suspect[host], replacedBy)
	}

	// Some findings matter only if a workload gets a new image.
	if !slices.ContainsFunc(p.Steps, func(s StepChange) bool { return s.addsImages() }) {
		p.Problems = slices.DeleteFunc(slices.Clone(p.Problems), func(f Finding) bool { return f.OnlyWithNewImages })
	}
	p.Problems = append(p.Problems, p.strandsSkipped(in.NotReady)...)
	return p, nil
}

// replacingSteps returns, by resource, the steps that list it in Order.Replaces.
func replacingSteps(steps []Step) map[resource.ID][]StepID {
	byResource := map[resource.ID][]StepID{}
	for _, s := range steps {
		for _, id := range s.Replaces {
			byResource[id] = append(byResource[id], s.StepID)
		}
	}
	return byResource
}

// addRemovalSteps adds the reset of a host, or else the steps that remove its orphaned resources. The argument suspect
// is true if an earlier change may have broken the host, and replacedBy lists the steps that replace each resource.
func (p *Plan) addRemovalSteps(host string, steps []Step, diff Difference, suspect bool,
	replacedBy map[resource.ID][]StepID,
) {
	if i := slices.IndexFunc(steps, Step.Resets); i >= 0 {
		// An ordinary reset has no work on a host where nothing is installed. A reset with data always runs.
		if len(diff.removals) > 0 || steps[i].Action == (Reset{WithData: true}) {
			p.Steps = append(p.Steps, reset(steps[i]))
		}
		return
	}

	// removeDropIns and removeSettings each add a step for the orphans that must go early, and return the others.
	diff.removals = p.removeDropIns(host, diff)
	// If some steps of the host could not be computed, the remaining resources may only seem to be orphaned.
	if slices.ContainsFunc(steps, Step.preventsCleanup) {
		return
	}
	if suspect {
		diff.removals = p.removeSettings(host, steps, diff, replacedBy)
	}
	p.cleanUp(host, steps, diff.removals, diff.running, replacedBy)
}

// reset returns the change of a step that resets a host.
func reset(s Step) StepChange {
	return StepChange{Step: s, ID: s.StepID,
		Changes: []ResourceChange{{Resource: resource.ID{Kind: "host", Name: s.Host}, Action: Remove,
			Changes: []resource.Change{{What: "all that Kubewright put there", Old: "present", New: "as it was before",
				Disturbs: true}}}}}
}

// compare returns the changes and failing probes of a step, given the state observed on its host.
func compare(pool *changePool, s Step, observation resource.Observation) StepChange {
	result := StepChange{Step: s, ID: s.StepID}
	changed := map[resource.ID]bool{} // the changes so far that require their consumers to restart
	for _, r := range s.Resources {
		id := r.ID()
		current, reported := observation.Resources[id.String()]
		var changes []resource.Change
		// The agent may omit a resource that is in its desired state. It can still be triggered by another one.
		if reported {
			if applicable := result.addRemarks(id, current); !applicable {
				continue
			}
			changes = pool.diff(r, current)
		}
		if triggered, ok := triggeredChange(r, current, changed); ok {
			changes = append(changes, triggered)
		}
		if len(changes) == 0 {
			continue
		}

		changed[id] = resource.Triggers(changes)
		action := Update
		if current.State == resource.Absent {
			action = Create
		}
		result.Changes = append(result.Changes, ResourceChange{Resource: id, Action: action, Changes: changes})
	}

	result.Unhealthy = failingProbes(s.Ensures, observation, changed)
	result.Escalations = result.escalations()
	return result
}

// addRemarks records the note of an observed resource. If the resource's state is unknown or its change is blocked,
// addRemarks also records the reason, and returns false.
func (s *StepChange) addRemarks(id resource.ID, o resource.Observed) (applicable bool) {
	if o.Note != "" {
		s.Notes = append(s.Notes, Remark{Resource: id, Text: o.Note})
	}

	switch {
	case o.State == resource.Unknown:
		s.Unknown = append(s.Unknown, Remark{Resource: id, Text: o.Reason})
		return false
	case o.Blocked != "":
		if o.Temporary && len(s.Blocked) == 0 { // the step's error reports only the first blocked resource
			s.BlockedForNow = true
		}
		s.Blocked = append(s.Blocked, Remark{Resource: id, Text: o.Blocked})
		return false
	}
	return true
}

// triggeredChange returns the change, such as a restart, that a resource needs because other resources change.
func triggeredChange(r resource.Resource, o resource.Observed, changed map[resource.ID]bool) (resource.Change, bool) {
	t, ok := r.(resource.Triggered)
	if !ok {
		return resource.Change{}, false
	}
	causes := triggers(t, changed, o.Pending)
	if len(causes) == 0 {
		return resource.Change{}, false
	}

	// The change is empty if the service that reads the resource is not running.
	change := t.Trigger(o, causes)
	return change, change.What != ""
}

// failingProbes returns a remark for each probe that failed when the host was observed.
func failingProbes(probes []resource.Probe, all resource.Observation, changed map[resource.ID]bool) []Remark {
	var remarks []Remark
	for _, p := range probes {
		if f, ok := p.(resource.Follower); ok && changed[f.Follows()] {
			continue // the probe tests the new state, so it says nothing about what runs now
		}
		if why, failing := all.Unhealthy[p.ID().String()]; failing {
			remarks = append(remarks, Remark{Resource: p.ID(), Text: why.Message, Reason: why.Reason, failure: why})
		}
	}
	return remarks
}

// triggers returns the resources whose change requires resource t to be applied again, such as the configuration files
// of a unit. These are resources that change in this plan, and resources that changed earlier without t being applied,
// even if they are no longer wanted.
func triggers(t resource.Triggered, changed map[resource.ID]bool, pending []resource.ID) []resource.ID {
	by := lists.Filter(t.TriggeredBy(), func(id resource.ID) bool {
		return changed[id] || slices.Contains(pending, id)
	})
	return lists.AppendNew(by, pending...)
}

// Counts holds the totals of a plan. Unless noted, they count resources.
type Counts struct {
	Create    int `json:"create"`
	Update    int `json:"update"`
	Remove    int `json:"remove"`
	Disturb   int `json:"disturb"` // number of steps that briefly stop a cluster service
	Unhealthy int `json:"unwell"`
	Unknown   int `json:"unknown"`
	Blocked   int `json:"blocked"`
	Hosts     int `json:"hosts"` // number of hosts that have work
}

// Counts returns the totals of the plan.
func (p *Plan) Counts() Counts {
	var counts Counts
	hosts := map[string]bool{}
	for i := range p.Steps {
		s := &p.Steps[i]
		create, update, remove := s.Tally()
		counts.Create += create
		counts.Update += update
		counts.Remove += remove
		if s.HasWork() {
			hosts[s.Host] = true
		}

		if s.Group != "" && s.Disturbs() {
			counts.Disturb++
		}
		if len(s.Changes) == 0 { // otherwise the step's changes may repair the fault
			counts.Unhealthy += len(s.Unhealthy)
		}
		counts.Unknown += len(s.Unknown)
		counts.Blocked += len(s.Blocked)
	}
	counts.Hosts = len(hosts)
	return counts
}

// AffectedHosts returns the number of hosts that the plan's work is about. Unlike Counts.Hosts, it does not count a
// host that only sends requests to the API, and it counts the host whose Node these requests change.
func (p *Plan) AffectedHosts() int {
	hosts := map[string]bool{}
	for i := range p.Steps {
		if s := &p.Steps[i]; s.HasWork() && s.Subject() != "" {
			hosts[s.Subject()] = true
		}
	}
	return len(hosts)
}

// Empty reports whether all hosts were fully observed and are in the desired state.
func (p *Plan) Empty() bool {
	n := p.Counts()
	return n.Hosts == 0 && n.Unknown == 0 && n.Blocked == 0 && !p.MissesHosts() && !p.Blocked()
}

// Incomplete reports whether the plan is blocked, or lacks a host or a resource that could not be observed.
func (p *Plan) Incomplete() bool {
	n := p.Counts()
	return p.MissesHosts() || n.Unknown > 0 || n.Blocked > 0 || p.Blocked()
}

// Changes reports whether the plan changes a resource on a host.
func (p *Plan) Changes(host string, id resource.ID) bool {
	for i := range p.Steps {
		if s := &p.Steps[i]; s.Host == host && s.changes(id) {
			return true
		}
	}
	return false
}

// Blocked reports whether any finding blocks the plan.
func (p *Plan) Blocked() bool {
	return slices.ContainsFunc(p.Problems, Finding.Blocks)
}

// Overridden returns the findings that would block the plan without --allow.
func (p *Plan) Overridden() []Finding {
	return lists.Filter(p.Problems, Finding.Overridden)
}

// BlockedHosts returns the first blocking reason for each host that must not be changed. The key "" stands for the
// whole cluster.
func (p *Plan) BlockedHosts() map[string]string {
	m := map[string]string{}
	for _, q := range p.Problems {
		if _, exists := m[q.Host]; q.Blocks() && !exists {
			m[q.Host] = q.Message
		}
	}
	return m
}

// Digest returns a hash of the plan's changes and of the contents of changed files, which users may not see in full. It
// includes the restarts of services that hang, but excludes other health, notes and findings, which vary between runs.
func (p *Plan) Digest() string {
	type change struct {
		Step    StepID
		Changes []ResourceChange
		// Contents holds the digests of the files that change.
		Contents []string
		Restarts []Escalation
	}

	var all []change
	for _, s := range p.Steps {
		c := change{Step: s.StepID, Changes: s.Changes, Restarts: s.restarts()}
		if len(c.Changes)+len(c.Restarts) == 0 {
			continue
		}
		for _, r := range s.Resources {
			f, ok := r.(files.File)
			if ok && !f.Random && s.changes(f.ID()) {
				c.Contents = append(c.Contents, f.Digest)
			}
		}
		all = append(all, c)
	}

	slices.SortStableFunc(all, func(a, b change) int { return cmp.Compare(a.Step.String(), b.Step.String()) })
	b, err := json.Marshal(all)
	if err != nil {
		panic(fmt.Sprintf("cannot encode a plan as JSON: %v", err)) // a plan holds only strings and lists
	}
	return resource.DigestOf(b)
}

// Tally returns the numbers of resources that the step creates, changes and removes. Each object that a resource
// creates or deletes counts, and all its other changes count as one.
func (s *StepChange) Tally() (create, update, remove int) {
	for _, r := range s.Changes {
		created := 0
		deleted := 0
		for _, c := range r.Changes {
			switch c.Action {
			case resource.Delete:
				deleted++
			case resource.Create:
				created++
			}
		}

		switch {
		case r.Action == Create: // the resource itself, unless it lists its objects
			created = max(created, 1)
		case r.Action == Remove: // the resource as a whole
			deleted = 1
		case created+deleted < max(len(r.Changes), 1): // it has other changes too, or lists no details
			update++
		}
		create += created
		remove += deleted
	}
	return create, update, remove
}
