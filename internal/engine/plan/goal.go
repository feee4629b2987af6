package plan

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Goal is a named state, such as "API server is healthy", that steps can wait for without knowing which steps bring it
// about (provide it). Goals are compared by value, so all uses of a goal must set the same fields.
type Goal struct {
	// Name is the text shown to users for the state that steps wait for. An example is "API server".
	Name string
	// Host is the host whose state is awaited. It is empty if the state concerns the whole cluster.
	Host string
	// AtLeast is how many of the steps that contribute to the goal must be done before the goal is reached. Zero means
	// all of them.
	AtLeast int
	// Mostly, if true, makes the goal count as reached once all contributing steps have ended and at most a tenth of
	// them, rounded up, failed.
	Mostly bool
}

func (g Goal) String() string { return strings.TrimSpace(g.Host + " " + g.Name) }

// Inherited holds the limits and checks that a step takes over from the steps whose services it interrupts.
type Inherited struct {
	From    []StepID
	Groups  []string
	Outages []Outage
	Probes  []resource.Probe
	Leads   bool
}

// Wire converts the goals (named states) that steps need, interrupt and provide into direct dependencies between steps.
// A goal that no step provides counts as reached, because nothing is left to do for it. If an unreachable host must
// keep a goal from being reached, a placeholder step provides the goal.
func Wire(steps []Step) []Step {
	providers := map[Goal][]StepID{}
	index := map[StepID]int{}
	for i, s := range steps {
		for _, goal := range s.Provides {
			providers[goal] = append(providers[goal], s.StepID)
		}
		index[s.StepID] = i
	}

	wired := make([]Step, len(steps))
	for i, s := range steps {
		s.Requires = slices.Clip(s.Requires) // so that append does not write to the caller's array
		for j, goal := range slices.Concat(s.Needs, s.NeedsToInstall) {
			if providerIDs := providers[goal]; len(providerIDs) > 0 {
				fromNeedsToInstall := j >= len(s.Needs)
				s.Requires = append(s.Requires, Prerequisite{Name: goal.String(), Of: providerIDs,
					AtLeast: goal.AtLeast,
					Mostly:  goal.Mostly, ToInstall: fromNeedsToInstall})
			}
		}

		for _, goal := range s.Stops {
			for _, id := range providers[goal] {
				s.stop(steps[index[id]])
			}
		}

		for _, goal := range s.Restarts {
			for _, id := range providers[goal] {
				s.restart(steps[index[id]], slices.Contains(s.Needs, goal))
			}
		}

		s.Needs = nil
		s.NeedsToInstall = nil
		s.Provides = nil
		s.Stops = nil
		s.Restarts = nil
		wired[i] = s
	}
	return wired
}

// stop records that step s interrupts the service that another step (the argument provider) sets up. Step s then obeys
// that step's disruption groups and replica checks.
func (s *Step) stop(provider Step) {
	if slices.Contains(s.Inherited.From, provider.StepID) {
		return
	}
	s.Inherited.From = append(s.Inherited.From, provider.StepID)
	s.Inherited.Leads = s.Inherited.Leads || provider.Leads
	if !slices.Contains(s.Groups(), provider.Group) {
		s.Inherited.Groups = append(s.Inherited.Groups, provider.Group)
	}
	for _, o := range provider.Outages {
		o.Causes = nil // these resources belong to the other step; s does not change them
		s.Inherited.Outages = append(s.Inherited.Outages, o)
	}
}

// restart records that step s interrupts the service that another step (the argument provider) sets up, and must wait
// for that service to become healthy again. The argument awaited is true if the other step runs before s.
func (s *Step) restart(provider Step, awaited bool) {
	s.stop(provider)
	for _, p := range provider.Ensures {
		// Skip a health probe that depends on a resource of the step that sets up the service, unless that step runs
		// before s. The resource might not be written yet, so the probe could not pass.
		if _, follows := p.(resource.Follower); !follows || awaited {
			s.Inherited.Probes = append(s.Inherited.Probes, p)
		}
	}
}
