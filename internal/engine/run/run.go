// Package run executes a plan. Each step starts as soon as its conditions hold, groups limit how many hosts are
// disrupted at a time, transient failures are retried, and an interrupt lets running steps finish. The package also
// acquires a run's locks and writes its journal. It does not know how hosts are connected or what the steps are for.
package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Host is a machine on which steps run. It is implemented by agent.Client.
type Host interface {
	Apply(ctx context.Context, s plan.Step, progress func(agent.Progress)) error
	Remove(ctx context.Context, ids []resource.ID, progress func(agent.Progress)) error
	Check(ctx context.Context, probes []resource.Probe) (map[string]string, error)
	// Reset removes everything that Kubewright installed on the host, including its own records.
	Reset(ctx context.Context, progress func(agent.Progress)) error
	// ResetWithData is like Reset, but also deletes etcd data that was not released.
	ResetWithData(ctx context.Context, progress func(agent.Progress)) error
	// Finish makes running calls return after their current resource.
	Finish()
}

// Options configures a run.
type Options struct {
	// Host connects to a host, or reconnects if the connection was lost, and acquires its lock. An error means that the
	// host cannot be used. The context is canceled when the run is interrupted, but the returned Host stays usable.
	Host func(ctx context.Context, name string) (Host, error)
	// Events receives the run's events.
	Events event.Sink
	// Waits, if not nil, is called with the hosts that are waiting and what they wait for, whenever that may have
	// changed but at most a few times per second. It must not block for long. Waits are not events: they follow from
	// the plan and the finished steps, and there can be thousands.
	Waits func([]Wait)
	// Closing Interrupt makes the run finish the running steps and start no new ones.
	Interrupt <-chan struct{}
	// Parallel is the maximum number of steps that run at once. The default is 128.
	Parallel int
	// HealthyWithin is the timeout for a step's probes to pass. The default is 3 minutes.
	HealthyWithin time.Duration
	// HealthyFor is how long a previously healthy host must stay healthy after a disruptive step before the step is
	// done and the next host in its group may be disrupted. The default is 12 seconds: the kubelet and systemd restart
	// a crashed process after 10, and a crash-looping process looks healthy while it runs.
	HealthyFor time.Duration
	// Broken lists, by disruption group, the hosts that failed in an earlier run. It comes from Result.Broken.
	Broken map[string][]string
	// Attempts is the maximum number of consecutive attempts at a step that lose the connection without making
	// progress. The default is 5.
	Attempts int
	// TransientFor is how long a step is retried after a resource.TransientError. The default is 10 minutes, because
	// unattended upgrades can hold the package manager's lock for several minutes.
	TransientFor time.Duration
}

// Failure is a step that failed or was skipped, with its error.
type Failure struct {
	Step plan.StepID
	Err  error
}

// Result is the outcome of a run.
type Result struct {
	// Done is the number of steps that made a change, or that waited successfully for a failing probe to pass.
	Done int
	// Failed lists the steps that failed or could not be attempted, in the order of failure. It omits the steps of
	// hosts that the plan already reports as unreachable or blocked.
	Failed []Failure
	// Skipped lists the steps that did not start because of other steps. Each error names the step that failed first
	// and wraps its error.
	Skipped []Failure
	// Interrupted reports whether steps remain because the run was interrupted.
	Interrupted bool
	// Broken lists, by disruption group, the hosts that did not recover from a disruption in this run or an earlier
	// one. The rollout stops when their number reaches the group's StopAfter limit.
	Broken map[string][]string
}

// state is the state of a step during a run.
type state int

const (
	idle state = iota // the step has no changes, but its prerequisites have not finished
	waiting
	ready // the step's prerequisites are met
	running
	done
	failed
	skipped
)

type node struct {
	*plan.Step
	change *plan.StepChange // nil if the step has nothing to do
	groups []*group
	slots  []*group // groups whose limit of disrupted hosts this step counts against
	state  state
	err    error
	// taint is the failure, if any, of an indirect prerequisite of this step. The step is done, or may run, despite
	// that failure.
	taint *becauseError
	// until is the step that ends the disruption which this step starts (Step.Until). The field affects lists that step
	// and the steps whose services this step interrupts (Step.Inherited).
	until   *node
	affects []*node
	// uncordons reports whether the step ends the disruption that a drain started.
	uncordons bool
	// admitted reports whether the step passed the check that it leaves enough healthy replicas of each service.
	admitted bool
	// reportedByPlan is true if the step failed because the plan already reports its host as unreachable or blocked.
	reportedByPlan bool
	// applied holds the resources that the step has changed. progressed reports whether that set has grown since the
	// connection was last lost. While the step runs, only its goroutine uses these fields.
	applied    map[resource.ID]bool
	progressed bool
	// cancel aborts the step while it runs.
	cancel context.CancelCauseFunc
	// disrupts reports whether the step disrupts a host or service replica that was healthy before.
	disrupts bool
	// healthy reports whether the host of a running step is healthy again, and now only has to stay healthy.
	healthy bool
	// after names the prerequisite step that finished last.
	after  string
	needs  []need
	blocks []*node // steps that have this step as a prerequisite
	// ends lists finished steps, such as drains, whose hosts count as disrupted until this step has ended.
	ends []*node
}

// trial returns the key shared by steps that make the same change on different hosts: the step's name without a
// trailing host name.
func (n *node) trial() string { return strings.TrimSuffix(n.Name, " "+n.Member()) }

type execution struct {
	o         Options
	nodes     map[plan.StepID]*node
	order     []*node
	groups    map[string]*group
	leader    leader
	gate      gate
	lostHosts map[string]bool // hosts that were lost and are no longer retried
	ready     []*node
	result    Result

	updates  chan stepUpdate
	stopping bool

	// The context in this field is canceled when the run is interrupted, which aborts any wait for a connection or a
	// lock.
	connecting     context.Context
	stopConnecting context.CancelFunc
	goroutines     sync.WaitGroup

	mu    sync.Mutex
	hosts map[string]Host // hosts on which a step is running or has run
}

// stepUpdate is a message from a step's goroutine to the scheduler. Unless one of the flags is set, it means that the
// step has ended.
type stepUpdate struct {
	node *node
	err  error
	// lost means that the step is still running, but its host is unreachable at the moment.
	lost bool
	// The flags healthy and unhealthy mean that the step is still running, and that its host's health has just changed.
	healthy, unhealthy bool
}

// ErrUnknown is the error of a step that did not start because one of its resources could not be observed.
var ErrUnknown = errors.New("current state is unknown")

// BlockedForNowError is the error of a step that is blocked by a fault that other steps may repair, such as an
// admission webhook whose node is down.
type BlockedForNowError struct{ error }

// ErrHostLost is the error of a step that waits for a host with which the run has lost contact.
var ErrHostLost = errors.New("became unreachable")

// errInterrupted is the error of a step that still had work left when the run was interrupted.
var errInterrupted = errors.New("interrupted")

// Run executes a plan. Failed steps are reported in the result; the error is non-nil only if ctx is done.
func Run(ctx context.Context, p *plan.Plan, o Options) (Result, error) {
	if o.Parallel == 0 {
		o.Parallel = 128
	}
	if o.HealthyWithin == 0 {
		o.HealthyWithin = 3 * time.Minute
	}
	if o.HealthyFor == 0 {
		o.HealthyFor = timing.Hold
	}
	if o.Attempts == 0 {
		o.Attempts = 5
	}
	if o.TransientFor == 0 {
		o.TransientFor = 10 * time.Minute
	}
	e := newExecution(p, o)
	err := e.run(ctx)
	e.result.Broken = map[string][]string{}
	for name, g := range e.groups {
		if len(g.failed) > 0 {
			e.result.Broken[name] = slices.Sorted(maps.Keys(g.failed))
		}
	}
	return e.result, err
}

func newExecution(p *plan.Plan, o Options) *execution {
	e := &execution{o: o, nodes: map[plan.StepID]*node{}, groups: map[string]*group{}, lostHosts: map[string]bool{},
		gate: gate{services: map[string]*service{}}, updates: make(chan stepUpdate)}
	changes := map[plan.StepID]*plan.StepChange{}
	for i := range p.Steps {
		changes[p.Steps[i].StepID] = &p.Steps[i]
	}
	blocked := p.BlockedHosts()
	for i := range p.Graph {
		s := &p.Graph[i]
		n := &node{Step: s, state: idle}
		c := changes[s.StepID]
		why, missing := p.Missing[s.Host]
		switch {
		case p.Failed[s.StepID] != nil:
			n.state, n.reportedByPlan, n.err = failed, true, p.Failed[s.StepID]
		case missing:
			n.state, n.reportedByPlan, n.err = failed, true, fmt.Errorf("%s is unreachable: %s", s.Host, why)
		case blocked[""] != "":
			n.state, n.reportedByPlan, n.err = failed, true, errors.New(blocked[""])
		case s.Unavailable(), blocked[s.Host] != "" && c != nil && c.Work():
			n.state, n.reportedByPlan, n.err = failed, true, fmt.Errorf("%s is blocked: %s", s.Host, blocked[s.Host])
		case c == nil:
		case len(c.Blocked) > 0:
			n.state, n.err = failed, fmt.Errorf("%s: %s", c.Blocked[0].Resource, c.Blocked[0].Text)
			if c.BlockedForNow {
				n.err = BlockedForNowError{n.err}
			}
		case len(c.Unknown) > 0:
			n.state, n.err = failed, fmt.Errorf("%s: %w: %s", c.Unknown[0].Resource, ErrUnknown, c.Unknown[0].Text)
		case c.Work():
			n.state, n.change = waiting, c
		}
		e.nodes[s.StepID] = n
		e.order = append(e.order, n)
	}
	for _, n := range e.order {
		for _, c := range n.Requires {
			c := need{Condition: c}
			for _, id := range c.Of {
				other := e.nodes[id]
				c.of, other.blocks = append(c.of, other), append(other.blocks, n)
			}
			n.needs = append(n.needs, c)
		}
	}
	trials := newTrials()
	for _, g := range p.Groups {
		e.groups[g.Name] = newGroup(g, o.Broken[g.Name], trials)
	}
	for host := range p.Missing {
		e.markUnreachable(host)
	}
	left := map[string]bool{} // by host: whether a step in a disruption group has work left
	for _, n := range e.order {
		g := e.groups[n.Group]
		left[n.Member()] = left[n.Member()] || g != nil && n.state == waiting
		if g != nil && (n.state == failed || n.change != nil && len(n.change.Unhealthy) > 0) {
			g.markUnhealthy(n.Member(), n.trial())
		}
		if g != nil && n.state == waiting && len(n.change.Changes) == 0 {
			trials.recordFailure(n.trial(), n.Member(), g)
		}
	}
	for _, n := range e.order {
		for _, name := range n.Groups() {
			if g := e.groups[name]; g != nil {
				n.groups = append(n.groups, g)
			}
		}
		for _, id := range append([]plan.StepID{n.Until}, n.Inherited.From...) {
			if other := e.nodes[id]; other != nil {
				n.affects = append(n.affects, other)
			}
		}
		// A node that a user or an earlier run already drained still counts against its group's limit of disrupted
		// hosts, because the steps after the drain disrupt it.
		if n.until = e.nodes[n.Until]; n.until != nil {
			n.until.uncordons = true
			if n.state == idle && n.until.state == waiting {
				n.state = waiting
			}
		}
	}
	for _, g := range e.groups {
		g.forgetRecovered(func(host string) bool { return left[host] })
	}
	e.leader = newLeader(e.order)
	return e
}

// markUnreachable records that a host is unreachable, so that no disruption group counts it as available.
func (e *execution) markUnreachable(host string) {
	for _, g := range e.groups {
		g.markUnhealthy(host, reasonUnreachable)
	}
}

func (e *execution) run(ctx context.Context) error {
	for _, n := range e.order {
		if n.state == failed && !n.reportedByPlan {
			e.fail(n, n.err)
		}
	}
	for _, n := range e.order {
		e.consider(n, nil)
	}
	interrupt := e.o.Interrupt
	active := 0
	changed := true            // whether anything changed since the last call of Options.Waits
	var again <-chan time.Time // fires when the rate limit allows the next call of Options.Waits
	e.hosts = map[string]Host{}
	e.connecting, e.stopConnecting = context.WithCancel(ctx)
	defer e.goroutines.Wait()
	defer e.stopConnecting()
	for {
		if !e.stopping {
			for active < e.o.Parallel {
				n := e.next()
				if n == nil {
					break
				}
				if n.resumed() {
					e.end(stepUpdate{node: n})
					continue
				}
				active++
				n.state = running
				e.event(event.Event{Kind: event.StepStarted, Host: n.Host, Step: n.Name, After: n.after})
				ctx, cut := context.WithCancelCause(ctx)
				n.cancel = cut
				e.goroutines.Go(func() {
					defer cut(nil)
					err := e.step(ctx, n)
					if gone, ok := errors.AsType[*hostLostError](context.Cause(ctx)); ok && err != nil {
						err = gone
					}
					e.updates <- stepUpdate{node: n, err: err}
				})
			}
		}
		if active == 0 {
			if e.stopping || ctx.Err() != nil || !e.resolveStall() {
				break
			}
			continue
		}
		if e.o.Waits != nil && changed && again == nil {
			e.o.Waits(e.waits(active))
			changed, again = false, time.After(waitsEvery)
		}
		select {
		case <-again:
			again = nil
		case <-interrupt:
			interrupt = nil
			e.interrupted()
			changed = true
		case end := <-e.updates:
			if end.lost {
				e.setHealthy(end.node, false)
				e.markUnreachable(end.node.Host)
				continue
			}
			if end.healthy || end.unhealthy {
				e.setHealthy(end.node, end.healthy)
				changed = true
				continue
			}
			active--
			e.end(end)
			changed = true
		}
	}
	if e.o.Waits != nil {
		e.o.Waits(nil)
	}
	if slices.ContainsFunc(e.order, func(n *node) bool { return n.state == waiting || n.state == ready }) {
		e.result.Interrupted = true
	}
	return ctx.Err()
}

// resolveStall handles the case that no step is running and disruption limits block all ready steps. It first stops
// holding back the etcd leader's restart; if that is not the cause, it skips the blocked steps. Repairs queued behind
// those steps may then proceed, and the next round retries the skipped steps. It reports whether anything changed.
func (e *execution) resolveStall() bool {
	if e.leader.drop() {
		return true
	}
	refused := e.ready
	e.ready = nil
	reasons := make([]string, len(refused)) // collected first, because skipping a step changes the reasons
	for i, n := range refused {
		reasons[i] = e.refusal(n)
	}
	for i, n := range refused {
		e.skip(n, errors.New(reasons[i]))
	}
	return len(refused) > 0 || e.breakCycle()
}

// breakCycle skips a step that waits in a dependency cycle, and reports whether it found such a step. A step that needs
// only some of its prerequisites may list one that depends on the step itself. If the remaining prerequisites fail,
// neither step can ever start.
func (e *execution) breakCycle() bool {
	for _, n := range e.order {
		if n.state != waiting && n.state != idle {
			continue
		}
		for _, c := range n.needs {
			t := c.tally(n.Host)
			why := cmp.Or(t.failure, t.taint)
			if why == nil || t.unfinished == 0 || t.clean >= c.Needed() {
				continue
			}
			if n.state == idle {
				e.completeNoOp(n, why, nil)
			} else {
				e.skip(n, why)
			}
			return true
		}
	}
	return false
}

// interrupted stops the run from starting new steps, and asks the running ones to finish.
func (e *execution) interrupted() {
	if e.stopping {
		return
	}
	e.stopping = true
	e.event(event.Event{Kind: event.RunInterrupted, Message: InterruptedMessage})
	e.stopConnecting()
	active := map[string]bool{}
	for _, n := range e.order {
		if n.state == running {
			active[n.Host] = true
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for name, h := range e.hosts {
		if active[name] {
			e.goroutines.Go(h.Finish) // Finish may block for a long time if the host is unreachable
		}
	}
}

// InterruptedMessage is the message of the RunInterrupted event.
const InterruptedMessage = "finishing the running steps; interrupt again to abort them"

func (e *execution) event(v event.Event) {
	v.Time = time.Now()
	e.o.Events(v)
}

// becauseError is the error of a skipped step. It refers to the prerequisite step that caused the skip: either a failed
// step, whose error was already reported, or another skipped step.
type becauseError struct{ failed *node }

func (b *becauseError) Error() string {
	switch {
	case b.failed.reportedByPlan, b.failed.state == skipped:
		return b.failed.err.Error()
	case errors.Is(b.failed.err, ErrUnknown):
		return fmt.Sprintf("step %q could not be observed on %s", plan.DisplayName(b.failed.Name), b.failed.Host)
	}
	return fmt.Sprintf("step %q failed on %s", plan.DisplayName(b.failed.Name), b.failed.Host)
}

func (b *becauseError) Unwrap() error { return b.failed.err }

// hostLostError is the error of a step that waits for a host with which the run has lost contact.
type hostLostError struct{ host string }

func (g *hostLostError) Error() string { return g.host + " " + ErrHostLost.Error() }

func (g *hostLostError) Unwrap() error { return ErrHostLost }

// giveUp fails all steps that wait for a host that stays unreachable.
func (e *execution) giveUp(host string) {
	if e.lostHosts[host] {
		return
	}
	e.lostHosts[host] = true
	for _, n := range e.order {
		if n.About != host {
			continue
		}
		switch n.state {
		case running:
			n.cancel(&hostLostError{host})
		case ready:
			e.ready = slices.DeleteFunc(e.ready, func(other *node) bool { return other == n })
			e.fail(n, &hostLostError{host})
		case waiting:
			e.fail(n, &hostLostError{host})
		}
	}
}

func (e *execution) end(end stepUpdate) {
	n := end.node
	lost, _ := errors.AsType[*agent.LostError](end.err)
	if lost != nil {
		e.markUnreachable(n.Host)
	}
	switch {
	case errors.Is(end.err, ErrUnsafe) && !n.admitted:
		n.returnSlots()
	case n.until != nil && n.until.state < done && end.err == nil:
		n.until.ends = append(n.until.ends, n)
	default:
		n.releaseSlots(end.err == nil)
	}
	switch {
	case end.err == nil:
		n.state = done
		e.releaseHeldSlots(n, true)
		if !n.resumed() {
			e.result.Done++
		}
		for _, other := range n.blocks {
			e.consider(other, n)
		}
	case errors.Is(end.err, errInterrupted):
		n.state = waiting
		e.result.Interrupted = true
		e.interrupted() // the step may have noticed the interrupt before the scheduler did
	default:
		e.fail(n, end.err)
	}
	if lost != nil && lost.Host == n.Host { // a LostError for another host means that the run has lost its locks
		e.giveUp(n.Host)
	}
}

func (e *execution) fail(n *node, err error) {
	e.unready(n)
	n.state, n.err = failed, err
	e.releaseHeldSlots(n, false)
	e.result.Failed = append(e.result.Failed, Failure{n.StepID, err})
	if errors.Is(err, ErrUnknown) {
		// Nothing was attempted, so the step counts as skipped. A service that did not answer during planning usually
		// does once the other steps are done, and the next plan can then observe the resource.
		e.event(event.Event{Kind: event.StepSkipped, Host: n.Host, Step: n.Name, Message: err.Error()})
	} else {
		e.event(event.Event{Kind: event.StepFailed, Host: n.Host, Step: n.Name, Error: err.Error()})
	}
	for _, other := range n.blocks {
		e.consider(other, n)
	}
}

func (e *execution) skip(n *node, why error) {
	n.state, n.err = skipped, why
	e.releaseHeldSlots(n, false)
	e.result.Skipped = append(e.result.Skipped, Failure{n.StepID, why})
	e.event(event.Event{Kind: event.StepSkipped, Host: n.Host, Step: n.Name, Message: why.Error()})
	for _, other := range n.blocks {
		e.consider(other, n)
	}
}
