package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Check says what is wrong with steps as such: that would be an internal error.
func Check(steps []Step, groups []Group) error {
	known := map[StepID]bool{}
	group := map[string]bool{}
	for _, g := range groups {
		if g.AtOnce < 1 {
			return fmt.Errorf("group %s may disrupt %d members at once", g.Name, g.AtOnce)
		}
		group[g.Name] = true
	}
	for _, s := range steps {
		if known[s.StepID] {
			return fmt.Errorf("two steps are called %s", s.StepID)
		}
		known[s.StepID] = true
		if s.Group != "" && !group[s.Group] {
			return fmt.Errorf("step %s names the group %q, which is none", s.StepID, s.Group)
		}
	}
	resources := map[string]map[resource.ID]bool{}
	for _, s := range steps {
		if s.Until != (StepID{}) && !known[s.Until] {
			return fmt.Errorf("step %s disrupts until %s, which is none", s.StepID, s.Until)
		}
		for _, c := range s.Requires {
			for _, id := range c.Of {
				if !known[id] {
					return fmt.Errorf("step %s waits for %s, which is none", s.StepID, id)
				}
			}
		}
		if resources[s.Host] == nil {
			resources[s.Host] = map[resource.ID]bool{}
		}
		for _, r := range s.Resources {
			if resources[s.Host][r.ID()] {
				return fmt.Errorf("%s has the resource %s twice", s.Host, r.ID())
			}
			resources[s.Host][r.ID()] = true
		}
	}
	return circle(steps)
}

// circle finds steps that wait for each other, by doing all of them as far as that goes: a condition may hold by some
// of its steps although another of them waits for it.
func circle(steps []Step) error {
	type waiting struct {
		step   int
		needed int // steps that have to be done yet
	}
	unmet := make([]int, len(steps)) // conditions of each step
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
			if w.needed--; w.needed == 0 {
				if unmet[w.step]--; unmet[w.step] == 0 {
					ready = append(ready, w.step)
				}
			}
		}
	}
	if len(done) == len(steps) {
		return nil
	}
	return fmt.Errorf("steps wait for each other: %s", strings.Join(circleOf(steps, done), " for "))
}

// circleOf are the names of steps each of which waits for the next, the last one for one before it.
func circleOf(steps []Step, done map[StepID]bool) []string {
	byID := map[StepID]Step{}
	for _, s := range steps {
		byID[s.StepID] = s
	}
	open := func(id StepID) bool { return !done[id] }
	var names []string
	for s := steps[slices.IndexFunc(steps, func(s Step) bool { return open(s.StepID) })]; ; {
		seen := slices.Contains(names, s.String())
		if names = append(names, s.String()); seen {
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
