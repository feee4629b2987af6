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
	known := map[StepID]bool{}
	group := map[string]bool{}
	for _, g := range groups {
		if g.AtOnce < 1 {
			return fmt.Errorf("group %s allows %d disrupted members at a time, expected at least 1", g.Name, g.AtOnce)
		}
		group[g.Name] = true
	}

	for _, s := range steps {
		if known[s.StepID] {
			return fmt.Errorf("duplicate step %s", s.StepID)
		}
		known[s.StepID] = true
		if s.Group != "" && !group[s.Group] {
			return fmt.Errorf("step %s refers to unknown group %q", s.StepID, s.Group)
		}
	}

	resources := map[string]map[resource.ID]bool{}
	for _, s := range steps {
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

		if resources[s.Host] == nil {
			resources[s.Host] = map[resource.ID]bool{}
		}
		for _, r := range s.Resources {
			if resources[s.Host][r.ID()] {
				return fmt.Errorf("host %s has a duplicate resource %s", s.Host, r.ID())
			}
			resources[s.Host][r.ID()] = true
		}
	}
	return checkCycles(steps)
}

// checkCycles returns an error if steps wait for each other. It simulates a run instead of searching the graph, because
// a step that needs only some of its prerequisites can start even if another prerequisite is part of a cycle.
func checkCycles(steps []Step) error {
	type waiting struct {
		step   int
		needed int // number of steps that must still finish
	}

	unmet := make([]int, len(steps)) // number of unmet conditions of each step
	by := map[StepID][]*waiting{}
	var ready []int
	for i, s := range steps {
		for _, c := range s.Requires {
			if c.Needed() == 0 {
				continue
			}
			unmet[i]++
			w := &waiting{i, c.Needed()}
			for _, id := range c.Of {
				by[id] = append(by[id], w)
			}
		}

		if unmet[i] == 0 {
			ready = append(ready, i)
		}
	}

	done := map[StepID]bool{}
	for ; len(ready) > 0; ready = ready[1:] {
		id := steps[ready[0]].StepID
		done[id] = true
		for _, w := range by[id] {
			w.needed--
			if w.needed == 0 {
				unmet[w.step]--
				if unmet[w.step] == 0 {
					ready = append(ready, w.step)
				}
			}
		}
	}

	if len(done) == len(steps) {
		return nil
	}
	return fmt.Errorf("dependency cycle: %s", strings.Join(findCycle(steps, done), " waits for "))
}

// findCycle returns a chain of unfinished steps in which each waits for the next. The last name repeats an earlier one.
func findCycle(steps []Step, done map[StepID]bool) []string {
	byID := map[StepID]Step{}
	for _, s := range steps {
		byID[s.StepID] = s
	}

	open := func(id StepID) bool { return !done[id] }
	var names []string
	for s := steps[slices.IndexFunc(steps, func(s Step) bool { return open(s.StepID) })]; ; {
		seen := slices.Contains(names, s.String())
		names = append(names, s.String())
		if seen {
			return names
		}
		for _, c := range s.Requires {
			if left := slices.DeleteFunc(slices.Clone(c.Of), func(id StepID) bool { return done[id] }); len(c.Of)-len(
				left) < c.Needed() {
				s = byID[left[0]]
				break
			}
		}
	}
}
