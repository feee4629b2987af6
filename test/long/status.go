package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
)

// assessment is a test with its last result.
type assessment struct {
	test
	row
	// commitInfo is zero unless the test passed at a commit that the repository contains.
	commitInfo
}

// assess returns the tests with their last results: first those that failed, and then from the oldest to the newest.
func assess(tests []test, rows record, commits map[string]commitInfo) []assessment {
	var all []assessment
	for _, t := range tests {
		r := rows.row(t.Name)
		all = append(all, assessment{t, r, commits[r.commit]})
	}
	slices.SortStableFunc(all, func(a, b assessment) int { return a.committed.Compare(b.committed) })
	return slices.Concat(partition(all, assessment.failed))
}

// age returns the age of the code that the test last passed with.
func (a assessment) age(now time.Time) string {
	switch hours := int(now.Sub(a.committed).Hours()); {
	case !a.passed():
		return "-"
	case a.committed.IsZero():
		return "unknown: the commit is not in this repository"
	case hours < 48:
		return words.Count(hours, "hour")
	default:
		return words.Count(hours/24, "day")
	}
}

// printStatus prints a table with the last result of each test, followed by the totals and the progress of the gate.
func printStatus(out io.Writer, tests []assessment, now time.Time) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	marks := map[string]int{} // tests that have not passed have a mark instead of a commit
	fmt.Fprintln(table, "TEST\tGATE\tTIME\tPASSED AT\tAGE")
	for _, a := range tests {
		marks[a.commit]++
		var gate, took string
		if a.Gate {
			gate = "yes"
		}
		if a.duration > 0 {
			took = a.duration.String()
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", a.Name, cmp.Or(gate, "-"), cmp.Or(took, "-"), a.commit, a.age(now))
	}

	fmt.Fprintf(table, "\n%d failed, %d never run, %d passed. All tests take %s.\n", marks[failedMark],
		marks[neverMark], len(tests)-marks[failedMark]-marks[neverMark], totalTime(tests))
	fmt.Fprintln(table, gateProgress(selectGate(tests)))
	return table.Flush()
}

func gateProgress(done, left []assessment) string {
	if len(left) == 0 {
		return "All tests of the gate have passed with this code."
	}
	return fmt.Sprintf("%d of the gate's %d tests have passed with this code. The others take %s.", len(done),
		len(done)+len(left), totalTime(left))
}
