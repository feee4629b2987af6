package plan

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Goal is a named state that steps can wait for without knowing which steps provide it. Goals are compared by value, so
// all uses of a goal must set the same fields.
type Goal struct {
	// Name is the name of the goal that users see, such as "API server".
	Name string
	// Host is the host that the goal concerns. It is empty for a cluster-wide goal.
	Host string
	// AtLeast is the number of providing steps that must be done. Zero means all of them.
	AtLeast int
	// Mostly makes the goal hold once all providing steps have ended and at most a tenth of them, rounded up, failed.
	Mostly bool
}

func (g Goal) String() string { return strings.TrimSpace(g.Host + " " + g.Name) }

// Wire converts the goals that steps need, stop and provide into conditions. A goal that no step provides already
// holds, because its provider has nothing to do. If an unreachable host must keep a goal from holding, a placeholder
// step provides the goal.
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

// stop applies the groups and outages of provider to s, which interrupts the provider's service.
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
		o.Causes = nil // these are the provider's resources, which s does not change
		s.Outages = append(s.Outages, o)
	}
}

// restart is like stop, but s also waits for the service to become healthy again. The argument awaited is true if the
// provider runs before s.
func (s *Step) restart(provider Step, awaited bool) {
	s.stop(provider)
	for _, p := range provider.Ensures {
		// Skip a health probe that depends on a resource of the providing step (a resource.Follower), unless that step
		// runs before s. The resource might not be written yet, so the probe could not pass.
		if _, follows := p.(resource.Follower); !follows || awaited {
			s.Restores = append(s.Restores, p)
		}
	}
}
