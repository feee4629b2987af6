package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Check validates steps and groups: unique names and resources, valid references and no dependency cycle. An error
// indicates a bug in Kubewright.
func Check(steps []Step, groups []Group) error {
	knownGroups := map[string]bool{}
	for _, g := range groups {
		if g.AtOnce < 1 {
			return fmt.Errorf("group %s allows %d disrupted members at a time, expected at least 1", g.Name, g.AtOnce)
		}
		knownGroups[g.Name] = true
	}

	knownSteps := map[StepID]bool{}
	for _, s := range steps {
		if knownSteps[s.StepID] {
			return fmt.Errorf("duplicate step %s", s.StepID)
		}
		knownSteps[s.StepID] = true
		if s.Group != "" && !knownGroups[s.Group] {
			return fmt.Errorf("step %s refers to unknown group %q", s.StepID, s.Group)
		}
	}

	resources := resourcesByHost{}
	for _, s := range steps {
		if err := checkReferences(s, knownSteps); err != nil {
			return err
		}
		if err := resources.add(s); err != nil {
			return err
		}
	}
	return checkCycles(steps)
}

// checkReferences returns an error if a step refers to an unknown step.
func checkReferences(s Step, known map[StepID]bool) error {
	if s.Until != (StepID{}) && !known[s.Until] {
		return fmt.Errorf("step %s disrupts its host until unknown step %s", s.StepID, s.Until)
	}

	for _, c := range s.Requires {
		for _, id := range c.Of {
			if !known[id] {
				return fmt.Errorf("step %s waits for unknown step %s", s.StepID, id)
			}
		}
	}
	return nil
}

// resourcesByHost holds the set of resources of each host.
type resourcesByHost map[string]map[resource.ID]bool

// add adds the resources of a step. It returns an error if the step's host already has one of them.
func (all resourcesByHost) add(s Step) error {
	if all[s.Host] == nil {
		all[s.Host] = map[resource.ID]bool{}
	}
	for _, r := range s.Resources {
		if all[s.Host][r.ID()] {
			return fmt.Errorf("host %s has a duplicate resource %s", s.Host, r.ID())
		}
		all[s.Host][r.ID()] = true
	}
	return nil
}

// checkCycles returns an error if steps wait for each other. It simulates a run instead of searching the graph, because
// a step that needs only some of its prerequisites can start even if another prerequisite is part of a cycle.
func checkCycles(steps []Step) error {
	done := simulateRun(steps)
	if len(done) == len(steps) {
		return nil
	}
	return fmt.Errorf("dependency cycle: %s", strings.Join(findCycle(steps, done), " waits for "))
}

// simulateRun returns the steps that finish in a run without failures.
func simulateRun(steps []Step) (done map[StepID]bool) {
	type prerequisite struct {
		step   int // index of the step that has the prerequisite
		needed int // number of steps that must still finish
	}

	unmet := make([]int, len(steps)) // number of unmet prerequisites of each step
	waitingFor := map[StepID][]*prerequisite{}
	var ready []int
	for i, s := range steps {
		for _, required := range s.Requires {
			if required.Needed() == 0 {
				continue
			}
			unmet[i]++
			waiter := &prerequisite{step: i, needed: required.Needed()}
			for _, id := range required.Of {
				waitingFor[id] = append(waitingFor[id], waiter)
			}
		}
		if unmet[i] == 0 {
			ready = append(ready, i)
		}
	}

	done = map[StepID]bool{}
	for ; len(ready) > 0; ready = ready[1:] {
		id := steps[ready[0]].StepID
		done[id] = true
		for _, waiter := range waitingFor[id] {
			waiter.needed--
			if waiter.needed != 0 { // still unmet, or met earlier
				continue
			}
			unmet[waiter.step]--
			if unmet[waiter.step] == 0 {
				ready = append(ready, waiter.step)
			}
		}
	}
	return done
}

// findCycle returns a chain of unfinished steps in which each waits for the next. The last name repeats an earlier one.
func findCycle(steps []Step, done map[StepID]bool) []string {
	byID := map[StepID]Step{}
	for _, s := range steps {
		byID[s.StepID] = s
	}

	var names []string
	s := steps[slices.IndexFunc(steps, func(s Step) bool { return !done[s.StepID] })]
	for {
		repeated := slices.Contains(names, s.String())
		names = append(names, s.String())
		if repeated {
			return names
		}

		// Continue with an unfinished step of the first unmet prerequisite. Every unfinished step has one.
		for _, required := range s.Requires {
			unfinished := slices.DeleteFunc(slices.Clone(required.Of), func(id StepID) bool { return done[id] })
			if len(required.Of)-len(unfinished) < required.Needed() {
				s = byID[unfinished[0]]
				break
			}
		}
	}
}
