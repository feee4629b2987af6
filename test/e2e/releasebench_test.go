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
// of five fresh machines from the same bundle, and make plans without changes.
func BenchmarkAgainstRelease(b *testing.B) {
	source := releasedSource(b, thirdRelease)
	must(b, "make", "-C", source, "build") // a plain "go build" would send a larger agent to the hosts
	f := newFixture(b, "release-bench")
	f.machines(b, "up", "--count", "5")
	o := newOperator(b, f, "").withKeyFile(b) // earlier releases lose an idle ssh-agent
	turns := []struct{ name, program string }{{"released", filepath.Join(source, "bin/kubewright")},
		{"current", kubewright}}
	series := map[string][]time.Duration{}
	for b.Loop() {
		for _, turn := range turns {
			record := func(what string, took time.Duration) {
				name := turn.name + "-" + what
				series[name] = append(series[name], took.Round(time.Millisecond))
			}
			o.program = turn.program
			f.machines(b, "reset", "--all")
			ready, done := o.built(b)
			record("ready", ready)
			record("done", done)
			testlog.Print(b, o.must(b, "runs", "show"))
			for range plansPerTurn {
				start := time.Now()
				o.nothing(b, "after apply")
				record("plan", time.Since(start))
			}
		}
		testlog.Print(b, series)
		slices.Reverse(turns) // a machine whose speed drifts must favor neither program
	}
	reportMedians(b, series)
}
