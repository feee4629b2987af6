package operation

import (
	"flag"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

var (
	exhaustive = flag.Bool("exhaustive", false,
		"make TestFailures try every fault at every moment, and more pairs of faults")
	oneIn = flag.Uint64("one-in", 10, "make TestFailures run one in this many cases; 1 and -exhaustive run all")
)

// TestFailures injects faults into an apply on every test cluster, and into the other commands on some. The operations,
// the components, the loop, the planner and the step runner are real; hosts, etcd and nodes are a model
// (explore_model_test.go) that checks the safety rules whenever a step acts on it. Each case runs a command with some
// faults, removes them, runs it again and requires convergence. To see the events of one case, run it alone with -v.
func TestFailures(t *testing.T) {
	for name, r := range alltest.Topologies(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScenario(t, r)
			for _, rollout := range []bool{false, true} {
				if rollout && r.Is == nil {
					continue // a new cluster has nothing to restart
				}
				s.exploreFaults(t, name, rollout)
			}
		})
	}

	for name, c := range exploredCommands() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newCommandScenario(t, c).exploreFaults(t, name, false)
		})
	}
}

// exploreFaults runs the scenario without faults, and then with faults in the steps of that run.
func (s *scenario) exploreFaults(t *testing.T, seed string, rollout bool) {
	baseline := s.explore(t, trial{rollout: rollout})
	for _, faults := range faultCases(baseline, rand.New(rand.NewPCG(hash(seed), 1))) {
		if t.Failed() {
			return // stop at the first failure, whose log is easier to read than a thousand
		}
		if c := (trial{rollout: rollout, faults: faults}); inSample(seed, c) {
			s.explore(t, c)
		}
	}
}

// inSample reports whether to run a case. The choice depends only on names, so a failure repeats, and a new case does
// not displace others.
func inSample(seed string, c trial) bool {
	n := max(*oneIn, 1)
	if testing.Short() {
		n *= 20
	}
	return *exhaustive || rand.New(rand.NewPCG(hash(seed), hash(c.String()))).Uint64N(n) == 0
}

// trial is one fault injection test case.
type trial struct {
	// If the rollout field is true, the test case also changes the settings of every static Pod, kubelet and container
	// runtime.
	rollout bool
	// If prepares is true, the test case also changes the preparation of every host.
	prepares bool
	faults   []injection
}

func (c trial) String() string {
	parts := []string{"change"}
	if c.rollout {
		parts[0] = "rollout"
	}
	for _, f := range c.faults {
		parts = append(parts, f.String())
	}
	return strings.Join(parts, ", ")
}

type faultKind int

const (
	stepFails    faultKind = iota // the step fails before it changes anything
	changeBreaks                  // the step succeeds, and the services that it restarted stay down
	hostIsLost
	serviceIsDown
	serviceHangs     // the service does not respond until it is restarted
	runIsKilled      // steps in progress finish on their hosts, and no other step starts
	runIsInterrupted // like runIsKilled, but the program decides when to stop
)

type injection struct {
	kind    faultKind
	host    string
	subject string        // the name of a step or a service
	at      time.Duration // when a host or service fails; 0 is before the first plan
}

func (f injection) String() string {
	switch f.kind {
	case stepFails:
		return fmt.Sprintf("%s %s fails", f.host, f.subject)
	case changeBreaks:
		return fmt.Sprintf("%s %s breaks its services", f.host, f.subject)
	case runIsKilled:
		return fmt.Sprintf("the run is killed at %s", f.at)
	case runIsInterrupted:
		return fmt.Sprintf("the run is interrupted at %s", f.at)
	case serviceHangs:
		return fmt.Sprintf("%s of %s hangs at %s", f.subject, f.host, f.at)
	case hostIsLost:
		return fmt.Sprintf("%s is lost at %s", f.host, f.at)
	}
	return fmt.Sprintf("%s of %s is down at %s", f.subject, f.host, f.at)
}

// explore runs one fault injection case and returns the final state of the simulated cluster.
func (s *scenario) explore(t *testing.T, c trial) (w *clusterModel) {
	t.Run(c.String(), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w = newModel(t, s, c)
			s.command.try(w)
			// The gate also uses -v, and the events of all cases take a gigabyte.
			selected := strings.Contains(flag.Lookup("test.run").Value.String(), "/")
			if testing.Verbose() && selected && !t.Failed() {
				t.Log("\n" + w.history())
			}
		})
	})
	return w
}

// faultCases returns the fault combinations to test: each single fault, and pseudo-random pairs. The baseline is a run
// without faults; it is nil if the -run flag excluded that run.
func faultCases(baseline *clusterModel, random *rand.Rand) [][]injection {
	if baseline == nil {
		return nil
	}

	var singles []injection
	_, applies := baseline.command.(applyCommand)
	for _, id := range baseline.planned {
		// A step without changes is given a dummy change so that it can fail. Unless the test is exhaustive, this is
		// done only once per test cluster.
		if *exhaustive || (applies && !baseline.rollout) || baseline.worked[id] {
			singles = append(singles, injection{kind: stepFails, host: id.Host, subject: id.Name})
		}
		if baseline.restarted[id] {
			singles = append(singles, injection{kind: changeBreaks, host: id.Host, subject: id.Name})
		}
	}

	for _, host := range slices.Sorted(maps.Keys(baseline.machines)) {
		for _, at := range baseline.moments(random, 2) {
			singles = append(singles, injection{kind: hostIsLost, host: host, at: at})
		}
		for _, service := range baseline.machines[host].services() {
			for _, at := range baseline.moments(random, 1) {
				singles = append(singles, injection{kind: serviceIsDown, host: host, subject: service, at: at})
			}
		}
	}

	for _, at := range baseline.moments(random, 4)[1:] {
		singles = append(singles, injection{kind: runIsKilled, at: at})
	}

	if !applies || *exhaustive {
		for _, at := range baseline.moments(random, 6)[1:] {
			singles = append(singles, injection{kind: runIsInterrupted, at: at})
		}
	}
	var cases [][]injection
	for _, f := range singles {
		cases = append(cases, []injection{f})
	}

	pairs := 5
	switch {
	case *exhaustive:
		pairs = 500
	case applies:
		pairs = 15
	}

	for range pairs {
		cases = append(cases, []injection{singles[random.IntN(len(singles))], singles[random.IntN(len(singles))]})
	}

	// Random pairs of faults rarely hit the same service twice, which is when quorum is at stake, so add such pairs
	// explicitly.
	for _, service := range []string{scheduler, apiServer, systemd.KubeletUnit} {
		cases = append(cases, []injection{{kind: serviceIsDown, host: "cp1", subject: service},
			{kind: serviceIsDown, host: "cp2", subject: service}})
	}
	return append(cases, hangCases(baseline, random)...)
}

// moments returns the times at which to inject a fault: before planning, and just before some or all of the steps
// start.
func (w *clusterModel) moments(random *rand.Rand, n int) []time.Duration {
	starts := slices.Compact(slices.Sorted(slices.Values(w.starts)))
	if !*exhaustive {
		random.Shuffle(len(starts), func(i, j int) { starts[i], starts[j] = starts[j], starts[i] })
		starts = starts[:min(n, len(starts))]
	}
	moments := []time.Duration{0}
	for _, at := range starts {
		moments = append(moments, at-time.Nanosecond)
	}
	return moments
}

func hash(s string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // writing to a hash cannot fail
	return h.Sum64()
}

// A failure on one host must not prevent apply from repairing another, even though most steps depend indirectly on most
// hosts.
func TestRepairsGoOnBesideAFailure(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, nothing changes"])
	var faults []injection
	for _, id := range s.explore(t, trial{}).planned {
		if id.Host == "cp3" || id.Host == "w1" {
			faults = append(faults, injection{kind: stepFails, host: id.Host, subject: id.Name})
		}
	}

	faults = append(faults, injection{kind: hostIsLost, host: "cp3"}, injection{kind: hostIsLost, host: "w1"})
	for _, f := range faults {
		t.Run(f.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newModel(t, s, trial{faults: []injection{f}})
				w.machines["w2"].inactive[systemd.KubeletUnit] = true
				if err := w.apply(); err == nil {
					t.Error("apply reports success despite the fault")
				}
				if !w.running("w2", systemd.KubeletUnit) {
					t.Errorf("the kubelet of w2 was not started:\n%s", w.history())
				}
			})
		})
	}
}

// Apply stops if a later plan contains a destructive change that was not in the plan that the user confirmed.
func TestUnannouncedRemovalStopsApply(t *testing.T) {
	in := newScenario(t, alltest.Topologies(t)["running, etcd for events moves"])
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, in, trial{faults: []injection{{kind: serviceIsDown, host: "cp1", subject: "etcd-events"}}})
		announced := w.plan().Announcement() // without a quorum, the plan changes no membership
		w.heal()
		later := w.plan()
		got := announced.Exceeded(later)
		if !slices.ContainsFunc(got, func(f plan.Finding) bool {
			return f.Blocks() && strings.Contains(f.Message, "remove etcd-events member cp1")
		}) {
			t.Errorf("the removal of the member is not reported: %v", got)
		}
		if got := later.Announcement().Exceeded(later); len(got) > 0 {
			t.Errorf("a plan exceeds its own announcement: %v", got)
		}
	})
}

// In the second run, one member of a new etcd cluster waits for its peers. They wait for the test of the host that
// failed in the first run, whose remaining steps need that cluster.
func TestPendingTestDoesNotFailANewQuorum(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, etcd for events is added"])
	for _, host := range []string{"cp2", "e2"} {
		s.explore(t, trial{rollout: true,
			faults: []injection{{kind: stepFails, host: host, subject: "container runtime"}}})
	}
}
