package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// plansPerTurn is the number of plans that each program makes in a round of BenchmarkEmptyPlan.
const plansPerTurn = 7

// BenchmarkEmptyPlan compares the time of a plan without changes with that of the second release. In each round, the
// release builds a cluster of five machines and is measured. The program under test then takes the cluster over and is
// measured. It reports the ratio of the medians.
func BenchmarkEmptyPlan(b *testing.B) {
	program, _ := releasedProgram(b, secondRelease)
	f := newFixture(b, "plan-bench")
	f.machines(b, "up", "--count", "5")
	current := newOperator(b, f, "")
	old := current
	old.program = program
	var before, now []time.Duration
	for b.Loop() {
		f.machines(b, "reset", "--all")
		before = append(before, old.timeEmptyPlans(b)...)
		now = append(now, current.timeEmptyPlans(b)...)
	}
	testlog.Printf(b, "%s: %v\ncurrent: %v", secondRelease, before, now)
	slices.Sort(before)
	slices.Sort(now)
	mine, released := now[len(now)/2].Seconds(), before[len(before)/2].Seconds()
	b.ReportMetric(mine, "current-median-s")
	b.ReportMetric(released, "released-median-s")
	b.ReportMetric(mine/released, "current/released")
}

// timeEmptyPlans applies the cluster file, and returns the times of the plans that follow. All must be empty.
func (o operator) timeEmptyPlans(b *testing.B) (times []time.Duration) {
	b.Helper()
	o.must(b, "apply", "--yes")
	for range plansPerTurn {
		start := time.Now()
		o.nothing(b, "after apply")
		times = append(times, time.Since(start).Round(time.Millisecond))
	}
	return times
}
