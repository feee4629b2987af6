//go:build programs

// Package rollouts tests "node reboot" against Kubernetes' own API server, controllers and scheduler. The test plays
// the kubelets. Only command_test.go uses Kubewright's code, so the observer and the oracle cannot share its mistakes.
package rollouts

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	seeds         = flag.Int("seeds", 8, "number of scenarios that TestSeeds draws")
	controlPlanes = flag.Int("control-planes", 8, "number of scenarios that run at the same time")
)

// drainTimeout is rollout.drainTimeout.
const drainTimeout = 12 * time.Second

func TestSeeds(t *testing.T) {
	var scenarios []scenario
	for seed := range *seeds {
		scenarios = append(scenarios, draw(seed+1))
	}
	runScenarios(t, scenarios)
}

// runScenarios runs each scenario as a subtest. Most of the time is spent waiting, so it does not use t.Parallel,
// whose limit is the number of CPUs.
func runScenarios(t *testing.T, scenarios []scenario) {
	requireShortWaits(t)

	queue := make(chan scenario, len(scenarios))
	for _, s := range scenarios {
		queue <- s
	}
	close(queue)

	var workers sync.WaitGroup
	for range *controlPlanes {
		workers.Go(func() {
			var plane *controlPlane
			owner := &outliving{parent: t}
			for s := range queue {
				t.Run(s.Name, func(subtest *testing.T) {
					owner.TB = subtest
					owner.unfinished++
					if plane == nil { // started here, because -run may select no scenario of this worker
						plane = startControlPlane(owner)
					}
					runScenario(subtest, plane, s)
					owner.unfinished--
				})
			}
		})
	}
	workers.Wait()
}

// outliving reports failures to a subtest, but keeps programs and files until the parent test ends.
type outliving struct {
	testing.TB
	parent *testing.T
	// unfinished counts the subtests that are running, or that a fatal error has ended.
	unfinished int
}

// Failed selects the programs' logs, which explain a failed setup but not a violated invariant.
func (o *outliving) Failed() bool { return o.unfinished > 0 }

func (o *outliving) Cleanup(f func())         { o.parent.Cleanup(f) }
func (o *outliving) Context() context.Context { return o.parent.Context() }
func (o *outliving) TempDir() string          { return o.parent.TempDir() }

func (o *outliving) Logf(format string, args ...any) { o.parent.Logf(format, args...) }

// world is a scenario in progress.
type world struct {
	scenario
	t        *testing.T
	api      client
	journal  *journal
	kubelets *kubelets
	observer *observer
	hosts    *hosts
}

func runScenario(t *testing.T, plane *controlPlane, s scenario) {
	w := &world{scenario: s, t: t, api: plane.client(t), journal: &journal{start: time.Now()}}
	defer w.deleteObjects()
	defer func() {
		if t.Failed() {
			t.Logf("scenario %s\ntimeline:\n%s", s, w.journal)
		}
	}()

	w.createNodes()
	w.kubelets = startKubelets(w.api, s)
	w.observer = startObserver(w.api, s, w.journal)
	w.hosts = newHosts(t, plane, s, w.kubelets, w.journal)
	w.createWorkloads()

	h := w.runCommands()
	for _, v := range judge(s, h) {
		t.Errorf("the run violates an invariant: %s", v)
	}
}

// runCommands runs the reboot beside the user's action, and then the scenario's retry if the reboot failed.
func (w *world) runCommands() history {
	h := history{start: w.observer.begin()}
	w.breakNewPods()

	ended := make(chan struct{})
	var user sync.WaitGroup
	user.Go(func() { w.act(ended) })
	first := w.runCommand(rebootCommand)
	close(ended)
	user.Wait()
	h.runs = append(h.runs, first)
	if first.err == nil || first.stalled || w.Retry == noRetry {
		return h
	}

	if w.Retry == cancelAndRerun {
		if canceled := w.runCommand(cancelCommand); canceled.err != nil {
			w.t.Errorf("%s = %v; want success", cancelCommand, canceled.err)
		}
	}
	h.runs = append(h.runs, w.runCommand(rebootCommand))
	return h
}

func (w *world) runCommand(c command) commandRun {
	w.observer.begin()
	w.journal.printf("$ %s", c)
	r := commandRun{exit: w.hosts.run(c)}
	if r.err == nil {
		w.journal.printf("exit 0")
		w.observer.awaitDependents()
	} else {
		w.journal.printf("exit 1: %v", r.err)
	}
	r.observation = w.observer.end()
	return r
}

// act performs the user's action shortly after the first cordon.
func (w *world) act(ended <-chan struct{}) {
	if w.Action.Verb == "" {
		return
	}
	select {
	case <-w.observer.firstCordon:
	case <-ended:
		return
	}
	time.Sleep(w.Action.Delay)

	w.journal.printf("user: %s", w.Action)
	if err := w.changeWorkload(w.Action); err != nil {
		w.t.Errorf("%s: %v", w.Action, err)
	}
}

// journal is the timeline that a failed test prints. It is safe for concurrent use.
type journal struct {
	start time.Time

	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) printf(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	fmt.Fprintf(&j.text, "%5.1fs %s\n", time.Since(j.start).Seconds(), fmt.Sprintf(format, args...))
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}
