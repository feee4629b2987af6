package e2e

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// seededKills is the number of times that a test kills one change. Each run picks other points; TestFailures in
// internal/operation tries every point against a model.
const seededKills = 3

// seeded returns a random number generator that -seed reproduces, and logs the seed.
func seeded(t *testing.T) *rand.Rand {
	t.Helper()
	n := *seed
	if n == 0 {
		n = rand.Uint64()
	}
	testlog.Printf(t, "to repeat this run, use -seed %d", n)
	return rand.New(rand.NewPCG(n, 0))
}

// applyWithKills kills apply once in each third of a change, at a random point, and then lets it finish. points is the
// approximate length of the change, which the test logs.
func (o operator) applyWithKills(t *testing.T, random *rand.Rand, points int) {
	t.Helper()
	var p progress
	for kills := 0; ; kills++ {
		at := (kills*points+random.IntN(points))/seededKills + 1
		ended := o.killedAt(t, func(v event.Event) bool {
			return p.advances(v) && kills < seededKills && p.points >= at
		})
		if ended == nil {
			continue
		}
		if ended.code != 0 {
			t.Fatalf("after %d kills, apply exits with %d:\n%s", kills, ended.code, ended.stderr)
		}

		testlog.Printf(t, "the change had %d points, and apply was killed %d times", p.points, kills)
		if kills < seededKills-1 || p.points > 2*points {
			t.Errorf("the kills were not spread over the change: it has %d points, not about %d", p.points, points)
		}
		return
	}
}

// progress follows one change over several runs of apply.
type progress struct {
	points  int
	reached map[string]bool
	// resources counts the finished resources of each step.
	resources map[string]int
}

// advances reports whether an event is a point that no run has reached. The points of a step are its start, its end,
// and its first, second, fourth, eighth … resource, so that a step with dozens of resources does not get all the kills.
func (p *progress) advances(v event.Event) bool {
	if p.reached == nil {
		p.reached = map[string]bool{}
		p.resources = map[string]int{}
	}
	point := fmt.Sprint(v.Kind, "|", v.Host, "|", v.Step, "|", v.Resource)
	if p.reached[point] || (v.Kind != event.StepStarted && v.Kind != event.ResourceDone && v.Kind != event.StepDone) {
		return false
	}

	p.reached[point] = true
	if step := v.Host + "|" + v.Step; v.Kind == event.ResourceDone {
		p.resources[step]++
		if bits.OnesCount(uint(p.resources[step])) != 1 {
			return false
		}
	}
	p.points++
	return true
}
