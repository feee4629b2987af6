package plan

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Goal is what steps wait for by name, whoever brings it about. Its values are the same wherever it is named.
type Goal struct {
	// Name as users read it: "etcd member".
	Name string
	// Host is the one that it is about; empty for what is the cluster's.
	Host string
	// AtLeast is how many of the steps that provide it have to be done; 0 is all of them.
	AtLeast int
	// Mostly has it hold when none of them is still to come, and at most a tenth of them, or one, is not done.
	Mostly bool
}

func (g Goal) String() string { return strings.TrimSpace(g.Host + " " + g.Name) }

// Wire turns the goals that steps need, stop and provide into conditions. A goal that no step provides holds already:
// its provider has nothing to do. If an unreachable host must keep a goal from holding, a placeholder provides it.
func Wire(steps []Step) []Step {
	by, index := map[Goal][]StepID{}, map[StepID]int{}
	for i, s := range steps {
		for _, g := range s.Provides {
			by[g] = append(by[g], s.StepID)
		}
		index[s.StepID] = i
	}
	wired := make([]Step, len(steps))
	for i, s := range steps {
		s.Requires, s.Outages = slices.Clip(s.Requires), slices.Clip(s.Outages)
		for _, g := range s.Needs {
			if of := by[g]; len(of) > 0 {
				s.Requires = append(s.Requires, Condition{Name: g.String(), Of: of, AtLeast: g.AtLeast,
					Mostly: g.Mostly})
			}
		}
		for _, g := range s.Stops {
			for _, id := range by[g] {
				s.stop(steps[index[id]])
			}
		}
		for _, g := range s.Restarts {
			for _, id := range by[g] {
				s.restart(steps[index[id]], slices.Contains(s.Needs, g))
			}
		}
		s.Needs, s.Provides, s.Stops, s.Restarts = nil, nil, nil, nil
		wired[i] = s
	}
	return wired
}

// stop subjects a step to the limits of another step whose service it interrupts.
func (s *Step) stop(provider Step) {
	if slices.Contains(s.Affects, provider.StepID) {
		return
	}
	s.Affects = append(s.Affects, provider.StepID)
	s.Leads = s.Leads || provider.Leads
	if provider.Group != s.Group && !slices.Contains(s.OtherGroups, provider.Group) {
		s.OtherGroups = append(s.OtherGroups, provider.Group)
	}
	for _, o := range provider.Outages {
		o.Causes = nil // they are resources of the provider
		s.Outages = append(s.Outages, o)
	}
}

// restart is stop for a step that also waits for the service to return. Awaited reports whether the provider runs
// first.
func (s *Step) restart(provider Step, awaited bool) {
	s.stop(provider)
	for _, p := range provider.Ensures {
		// A provider that has not run may have yet to write the resource that such a probe follows.
		if _, follows := p.(resource.Follower); !follows || awaited {
			s.Restores = append(s.Restores, p)
		}
	}
}
