package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// assumedDuration is the expected duration of a test that has never passed.
const assumedDuration = 10 * time.Minute

// state tells whether the last result of a test still applies. The most urgent state comes first.
type state int

const (
	failed state = iota
	stale
	current
)

func (s state) String() string { return [...]string{"failed", "stale", "current"}[s] }

// change describes what happened since a commit.
type change struct {
	// committed is the time of the commit.
	committed time.Time
	// files differ between the commit and HEAD.
	files []string
}

// assessment is a test with its state.
type assessment struct {
	test
	state  state
	reason string
	// passedAt is the time of the commit at which the test passed, or zero.
	passedAt time.Time
	// duration is the recorded duration, or zero.
	duration time.Duration
}

// fits reports whether the test is expected to finish in the remaining time.
func (a assessment) fits(remaining time.Duration) bool {
	return cmp.Or(a.duration, assumedDuration) <= remaining
}

// assess returns the state of each test. changes has an entry for each recorded commit that the repository contains.
func assess(tests []test, rows record, changes map[string]change) []assessment {
	var all []assessment
	for _, t := range tests {
		r := rows.row(t.Name)
		since, known := changes[r.commit]
		a := assessment{test: t, state: stale, passedAt: since.committed, duration: r.duration}
		switch i := slices.IndexFunc(since.files, t.covers); {
		case r.commit == failedMark:
			a.state = failed
		case r.commit == neverMark:
			a.reason = "has never run"
		case !known:
			a.reason = "passed at " + r.commit + ", which is not in this repository"
		case i >= 0:
			a.reason = since.files[i] + " changed since " + r.commit
		default:
			a.state, a.reason = current, "passed at "+r.commit
		}
		all = append(all, a)
	}
	return all
}

// byUrgency sorts by state, and then puts the oldest result first.
func byUrgency(tests []assessment) []assessment {
	return slices.SortedStableFunc(slices.Values(tests), func(a, b assessment) int {
		return cmp.Or(cmp.Compare(a.state, b.state), a.passedAt.Compare(b.passedAt))
	})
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

func printStatus(out io.Writer, tests []assessment) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	counts, total, timed := map[state]int{}, time.Duration(0), 0
	fmt.Fprintln(table, "STATE\tTEST\tTIME\tREASON")
	for _, a := range tests {
		counts[a.state]++
		took := "-"
		if a.duration > 0 {
			took, total, timed = a.duration.String(), total+a.duration, timed+1
		}
		fmt.Fprintln(table, strings.Join([]string{a.state.String(), a.Name, took, cmp.Or(a.reason, "-")}, "\t"))
	}
	fmt.Fprintf(table, "\n%d failed, %d stale, %d current. The %d tests with a recorded time take %s.\n",
		counts[failed], counts[stale], counts[current], timed, total)
	return table.Flush()
}
