package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// assumedDuration is the expected duration of a test that has never passed.
const assumedDuration = 10 * time.Minute

func (r row) expectedTime() time.Duration { return cmp.Or(r.duration, assumedDuration) }

func totalTime(tests []assessment) (total time.Duration) {
	for _, a := range tests {
		total += a.expectedTime()
	}
	return total
}

// selectNamed returns the named tests in the order of the names, or all tests if there are no names.
func selectNamed(tests []assessment, names []string) ([]assessment, error) {
	if len(names) == 0 {
		return tests, nil
	}
	var selected []assessment
	for _, name := range names {
		i := slices.IndexFunc(tests, func(a assessment) bool { return a.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("%s has no test %q; `make test-status` lists the names", catalogFile, name)
		}
		selected = append(selected, tests[i])
	}
	return selected, nil
}

// selectGate returns the gate's tests that have passed with the code of HEAD, and those that have not.
func selectGate(tests []assessment) (done, left []assessment) {
	gate, _ := partition(tests, func(a assessment) bool { return a.Gate })
	return partition(gate, func(a assessment) bool { return a.sameCode })
}

// selectWithin returns the first tests that fit into a budget together. It skips those that are too long.
func selectWithin(tests []assessment, budget time.Duration) (selected []assessment) {
	for _, a := range tests {
		if a.expectedTime() <= budget {
			selected = append(selected, a)
			budget -= a.expectedTime()
		}
	}
	return selected
}

// runOrder puts failed tests first. It groups the others by bundle, so that a run that is cut short has used each
// bundle that it spent time building.
func runOrder(tests []assessment) []assessment {
	ordered, rest := partition(tests, assessment.failed)
	for len(rest) > 0 {
		group, others := partition(rest, func(a assessment) bool { return a.Bundle == rest[0].Bundle })
		ordered = append(ordered, group...)
		rest = others
	}
	return ordered
}

func partition(tests []assessment, matches func(assessment) bool) (matching, others []assessment) {
	for _, a := range tests {
		if matches(a) {
			matching = append(matching, a)
		} else {
			others = append(others, a)
		}
	}
	return matching, others
}
