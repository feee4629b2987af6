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

// BenchmarkAgainstRelease compares the program under test with the last release. In each round, both create a cluster
// of five fresh machines from the same bundle, make plans without changes, and change a kubelet setting.
func BenchmarkAgainstRelease(b *testing.B) {
	released, _ := releasedProgram(b, fifthRelease)
	f := newFixture(b, "release-bench")
	f.machines(b, "up", "--count", "5")
	o := newOperator(b, f, "").withKeyFile(b) // earlier releases lose an idle ssh-agent
	turns := []struct{ name, program string }{{"released", released}, {"current", kubewright}}
	path := filepath.Join(o.dir, "cluster.yaml")
	file := o.file(b, "")
	series := map[string][]time.Duration{}
	for b.Loop() {
		for _, turn := range turns {
			record := func(what string, took time.Duration) {
				name := turn.name + "-" + what
				series[name] = append(series[name], took.Round(time.Millisecond))
			}

			o.program = turn.program
			f.machines(b, "reset", "--all")
			o.write(b, path, file)
			ready, done := o.built(b)
			record("ready", ready)
			record("done", done)
			testlog.Print(b, o.must(b, "runs", "show"))

			for range plansPerTurn {
				start := time.Now()
				o.nothing(b, "after apply")
				record("plan", time.Since(start))
			}

			o.write(b, path, file+morePods)
			start := time.Now()
			o.staged(b)
			record("kubelet", time.Since(start))
			o.eventually(b, "the new setting", podCapacities, "120 120 120 120 120")
		}
		testlog.Print(b, series)
		slices.Reverse(turns) // a machine whose speed drifts must favor neither program
	}

	reportMedians(b, series)
}
