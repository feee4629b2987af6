package e2e

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// plansPerTurn is the number of plans that each program makes in a round of BenchmarkAgainstRelease.
const plansPerTurn = 7

// recorder adds a time to a series of the program whose turn it is.
type recorder func(what string, took time.Duration)

// BenchmarkAgainstRelease compares the creation of a cluster, and plans without changes, with the last release.
func BenchmarkAgainstRelease(b *testing.B) {
	againstRelease(b, func(o operator, record recorder) {
		for range plansPerTurn {
			start := time.Now()
			o.nothing(b, "after apply")
			record("plan", time.Since(start))
		}
	})
}

// BenchmarkChangesAgainstRelease also compares the change of a kubelet setting, and a restore.
func BenchmarkChangesAgainstRelease(b *testing.B) {
	againstRelease(b, func(o operator, record recorder) {
		o.write(b, filepath.Join(o.dir, "cluster.yaml"), o.file(b, "")+morePods)
		start := time.Now()
		o.staged(b)
		record("kubelet", time.Since(start))
		o.eventually(b, "the new setting", podCapacities, "120 120 120 120 120")

		o.must(b, "backup", "now")
		start = time.Now()
		o.must(b, "restore", "newest", "--yes", "--cluster", "e2e")
		record("restore", time.Since(start))
		testlog.Print(b, o.must(b, "runs", "show"))
	})
}

// againstRelease runs rounds in which the last release and the program under test each create a cluster of five fresh
// machines from the same bundle, and then call use.
func againstRelease(b *testing.B, use func(operator, recorder)) {
	released, _ := releasedProgram(b, sixthRelease)
	f := newFixture(b, "release-bench")
	f.machines(b, "up", "--count", "5")
	o := newOperator(b, f, "").withKeyFile(b) // earlier releases lose an idle ssh-agent
	turns := []struct{ name, program string }{{"released", released}, {"current", kubewright}}
	series := map[string][]time.Duration{}
	for b.Loop() {
		for _, turn := range turns {
			record := func(what string, took time.Duration) {
				name := turn.name + "-" + what
				series[name] = append(series[name], took.Round(time.Millisecond))
			}

			o.program = turn.program
			f.machines(b, "reset", "--all")
			o.write(b, filepath.Join(o.dir, "cluster.yaml"), o.file(b, ""))
			ready, done := o.built(b)
			record("ready", ready)
			record("done", done)
			testlog.Print(b, o.must(b, "runs", "show"))
			use(o, record)
		}
		testlog.Print(b, series)
		slices.Reverse(turns) // a machine whose speed drifts must favor neither program
	}

	reportMedians(b, series)
}
