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

// Wire makes conditions of what steps need and provide. A goal that no step provides holds already: the one that would
// provide it has nothing to do, so those that need it have no case for that.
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
		s.Requires = s.Requires[:len(s.Requires):len(s.Requires)]
		for _, g := range s.Needs {
			if of := by[g]; len(of) > 0 {
				s.Requires = append(s.Requires, Condition{Name: g.String(), Of: of, AtLeast: g.AtLeast,
					Mostly: g.Mostly})
			}
		}
		for _, g := range s.Restarts {
			for _, id := range by[g] {
				provider := steps[index[id]]
				s.Leads = s.Leads || provider.Leads
				for _, p := range provider.Ensures {
					// A provider that is not waited for may have yet to write what such a probe follows.
					if _, follows := p.(resource.Follower); !follows || slices.Contains(s.Needs, g) {
						s.Restores = append(s.Restores, p)
					}
				}
				if provider.Group != s.Group && !slices.Contains(s.OtherGroups, provider.Group) {
					s.OtherGroups = append(s.OtherGroups, provider.Group)
				}
			}
		}
		s.Needs, s.Provides, s.Restarts = nil, nil, nil
		wired[i] = s
	}
	return wired
}
