// Package run executes a plan: a step starts the moment its own conditions hold, groups say how many hosts are
// disrupted at once, what may pass by itself is tried again, an interrupt finishes what is in progress. It also takes
// the locks of a run and keeps its journal. It knows nothing of how hosts are connected to, or of what steps are for.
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

	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/event"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/timing"
)

// Host is a machine that is worked on; agent.Client is one.
type Host interface {
	Apply(ctx context.Context, s plan.Step, progress func(agent.Progress)) error
	Remove(ctx context.Context, ids []resource.ID, progress func(agent.Progress)) error
	Check(ctx context.Context, probes []resource.Probe) (map[string]string, error)
	// Reset takes away all that Kubewright put there, and all that it remembers.
	Reset(ctx context.Context, progress func(agent.Progress)) error
	// Finish has calls end after the resource in progress.
	Finish()
}

// Options of a run.
type Options struct {
	// Host connects to a host, or to one again whose connection ended, and has its lock. An error means that it cannot
	// be worked with. Its context ends when the run is interrupted; the host that it returned goes on.
	Host func(ctx context.Context, name string) (Host, error)
	// Events are told what happens.
	Events event.Sink
	// Waits is told which hosts wait and for what, when that may have changed and at most a few times a second; nil if
	// nobody wants to know. It must not block for long. That is no event: what waits is plain from the plan and what is
	// done, and there may be thousands.
	Waits func([]Wait)
	// Interrupt, when it is closed, has the run begin nothing more and finish what is in progress.
	Interrupt <-chan struct{}
	// Parallel is how many steps run at once; 128 if 0.
	Parallel int
	// HealthyWithin is how long what a step ensures may take to come true; 3 minutes if 0.
	HealthyWithin time.Duration
	// HealthyFor is how long a member of a group that was healthy before a step disrupted it has to be healthy again
	// without a gap until the step is done, and the next one's turn comes; 12 seconds if 0: what ends soon after its
	// start is restarted after 10, by kubelets and by systemd, and would be taken for healthy while it happens to run.
	HealthyFor time.Duration
	// Broken are members of groups that failed in a run before this one, as its result has them.
	Broken map[string][]string
	// RemediateAfter is how long a resource.Remediable is waited for before it is remediated; 75 seconds if 0:
	// beside an API server that hangs, a kubelet needs 34 to end a static Pod after its containers have ended.
	RemediateAfter time.Duration
	// Attempts is how often in a row a step is tried whose host is lost, without anything getting done; 5 if 0.
	Attempts int
	// TransientFor is how long a step is tried again that fails in ways that may pass (resource.TransientError); 10
	// minutes if 0: unattended upgrades hold the lock of package managers for some.
	TransientFor time.Duration
}

// Failure of a step.
type Failure struct {
	Step plan.StepID
	Err  error
}

// Result of a run.
type Result struct {
	// Done are the steps that did something, or waited for something that is healthy now.
	Done int
	// Failed are steps that were tried or could not be, in the order in which that was found out; those of hosts that
	// the plan says are missing or blocked are not among them.
	Failed []Failure
	// Skipped are steps that were not begun because of others: the error names the one that failed first, and wraps
	// why.
	Skipped []Failure
	// Interrupted says that steps are left because the run was.
	Interrupted bool
	// Broken are the members of groups, by the names of these, that were disrupted and did not become healthy again, in
	// this run or one before. They stop the rest of their group.
	Broken map[string][]string
}

// state of a step in a run.
type state int

const (
	idle state = iota // there is nothing to do, but what it waits for is in progress
	waiting
	ready // its conditions hold
	running
	done
	failed
	skipped
)

type node struct {
	plan.Step
	change *plan.StepChange // nil if there is nothing to do
	groups []*group
	slots  []*group // the groups in which it holds a disruption slot
	state  state
	err    error
	// taint is a failure among the indirect prerequisites of a step that is done or may run nevertheless.
	taint *becauseError
	// until is the step that Until names. Affects holds it and the steps that Affects names.
	until   *node
	affects []*node
	// uncordons reports whether the step ends the disruption of a drain.
	uncordons bool
	// admitted reports whether the gate let the step start.
	admitted bool
	// known says that the plan told about the failure, for the host as a whole.
	known bool
	// did is what got done, and moved says that something did for the first time since its host was lost last. They are
	// the step's own while it runs.
	did   map[resource.ID]bool
	moved bool
	// cut ends it while it runs.
	cut context.CancelCauseFunc
	// disrupts says that its host was healthy before it began, as a member of its group.
	disrupts bool
	// healthy says that its host is that again while it runs, and only has to stay so.
	healthy bool
	// after is the step that it waited for last.
	after  string
	needs  []need
	blocks []*node // whose conditions name this one
	// ends are steps that are done and disrupt their members until this one has ended.
	ends []*node
}

// trial is what steps have in common that do the same on several hosts: their name, without that of a host that they
// are about.
func (n *node) trial() string { return strings.TrimSuffix(n.Name, " "+n.Member()) }

type execution struct {
	o      Options
	nodes  map[plan.StepID]*node
	order  []*node
	groups map[string]*group
	leader leader
	gate   gate
	gone   map[string]bool // hosts that were given up
	ready  []*node
	result Result

	ended    chan ending
	stopping bool

	// connecting ends when the run is interrupted, and with it what waits for a host or its lock.
	connecting context.Context
	connected  context.CancelFunc
	owned      sync.WaitGroup

	mu    sync.Mutex
	hosts map[string]Host // of steps in progress, or that were
}

// ending is how a step ended.
type ending struct {
	node *node
	err  error
	// lost says that it has not, but that its host does not answer at the moment.
	lost bool
	// healthy and unhealthy say that it has not, but that its host is healthy again, or is not any more.
	healthy, unhealthy bool
}

// ErrUnknown is why a step is not begun of which something could not be observed.
var ErrUnknown = errors.New("what is there could not be found out")

// ErrHostLost is why a step fails that is about a host which was given up.
var ErrHostLost = errors.New("was lost")

// errInterrupted is what a step ends with that has more to do when the run is interrupted.
var errInterrupted = errors.New("interrupted")

// Run executes a plan. What fails is in the result; an error is the end of the context.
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
	if o.RemediateAfter == 0 {
		o.RemediateAfter = 75 * time.Second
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
	e := &execution{o: o, nodes: map[plan.StepID]*node{}, groups: map[string]*group{}, gone: map[string]bool{},
		gate: gate{services: map[string]*service{}}, ended: make(chan ending)}
	changes := map[plan.StepID]*plan.StepChange{}
	for i := range p.Steps {
		changes[p.Steps[i].StepID] = &p.Steps[i]
	}
	blocked := p.BlockedHosts()
	for _, s := range p.Graph {
		n := &node{Step: s, state: idle, did: map[resource.ID]bool{}}
		c := changes[s.StepID]
		why, missing := p.Missing[s.Host]
		switch {
		case missing:
			n.state, n.known, n.err = failed, true, fmt.Errorf("%s is not there: %s", s.Host, why)
		case blocked[""] != "":
			n.state, n.known, n.err = failed, true, errors.New(blocked[""])
		case blocked[s.Host] != "" && c != nil && c.Work():
			n.state, n.known, n.err = failed, true, fmt.Errorf("%s cannot be worked on: %s", s.Host, blocked[s.Host])
		case c == nil:
		case len(c.Blocked) > 0:
			n.state, n.err = failed, fmt.Errorf("%s: %s", c.Blocked[0].Resource, c.Blocked[0].Text)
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
		e.lost(host)
	}
	left := map[string]bool{} // hosts with something to do as members
	for _, n := range e.order {
		g := e.groups[n.Group]
		left[n.Member()] = left[n.Member()] || g != nil && n.state == waiting
		if g != nil && (n.state == failed || n.change != nil && len(n.change.Unhealthy) > 0) {
			g.markUnhealthy(n.Member(), n.trial())
		}
		if g != nil && n.state == waiting && len(n.change.Changes) == 0 {
			trials.fails(n.trial(), n.Member(), g)
		}
	}
	for _, n := range e.order {
		for _, name := range append([]string{n.Group}, n.OtherGroups...) {
			if g := e.groups[name]; g != nil {
				n.groups = append(n.groups, g)
			}
		}
		for _, id := range append([]plan.StepID{n.Until}, n.Affects...) {
			if other := e.nodes[id]; other != nil {
				n.affects = append(n.affects, other)
			}
		}
		// A node that a run or a user drained before waits for its slot like any other: what follows disrupts it.
		if n.until = e.nodes[n.Until]; n.until != nil {
			n.until.uncordons = true
			if n.state == idle && n.until.state == waiting {
				n.state = waiting
			}
		}
	}
	for _, g := range e.groups {
		g.recovered(func(host string) bool { return left[host] })
	}
	e.leader = newLeader(e.order)
	return e
}

// lost notes that a host does not answer, so that none of the groups that it is in counts on it.
func (e *execution) lost(host string) {
	for _, g := range e.groups {
		g.markUnhealthy(host, gone)
	}
}

func (e *execution) run(ctx context.Context) error {
	for _, n := range e.order {
		if n.state == failed && !n.known {
			e.fail(n, n.err)
		}
	}
	for _, n := range e.order {
		e.consider(n, nil)
	}
	interrupt := e.o.Interrupt
	inHand := 0
	changed := true            // since waits were told
	var again <-chan time.Time // when they may be told again
	e.hosts = map[string]Host{}
	e.connecting, e.connected = context.WithCancel(ctx)
	defer e.owned.Wait()
	defer e.connected()
	for {
		if !e.stopping {
			for inHand < e.o.Parallel {
				n := e.next()
				if n == nil {
					break
				}
				if n.resumed() {
					e.end(ending{node: n})
					continue
				}
				inHand++
				n.state = running
				e.event(event.Event{Kind: event.StepStarted, Host: n.Host, Step: n.Name, After: n.after})
				ctx, cut := context.WithCancelCause(ctx)
				n.cut = cut
				e.owned.Go(func() {
					defer cut(nil)
					err := e.step(ctx, n)
					if gone, ok := errors.AsType[*goneError](context.Cause(ctx)); ok && err != nil {
						err = gone
					}
					e.ended <- ending{node: n, err: err}
				})
			}
		}
		if inHand == 0 {
			if e.stopping || ctx.Err() != nil || !e.holdBack() {
				break
			}
			continue
		}
		if e.o.Waits != nil && changed && again == nil {
			e.o.Waits(e.waits(inHand))
			changed, again = false, time.After(waitsEvery)
		}
		select {
		case <-again:
			again = nil
		case <-interrupt:
			interrupt = nil
			e.interrupted()
			changed = true
		case end := <-e.ended:
			if end.lost {
				e.healthy(end.node, false)
				e.lost(end.node.Host)
				continue
			}
			if end.healthy || end.unhealthy {
				e.healthy(end.node, end.healthy)
				changed = true
				continue
			}
			inHand--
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

// holdBack resolves a stall: no step is running, and the groups admit none of the ready ones. It drops the preference
// for the etcd leader or, failing that, skips the refused steps. Repairs behind them may then proceed, and the next
// round tries the refused steps again. It reports whether anything changed.
func (e *execution) holdBack() bool {
	if e.leader.drop() {
		return true
	}
	refused := e.ready
	e.ready = nil
	reasons := make([]string, len(refused)) // before a skipped step releases its slot
	for i, n := range refused {
		reasons[i] = e.refusal(n)
	}
	for i, n := range refused {
		e.skip(n, errors.New(reasons[i]))
	}
	return len(refused) > 0 || e.breakCycle()
}

// breakCycle skips a step that waits in a cycle, and reports whether there was one. A condition that needs only some of
// its steps may name a step that waits for it in turn; once the others have failed, that step can never start.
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

// interrupted has nothing more begin, and what is in progress finish.
func (e *execution) interrupted() {
	if e.stopping {
		return
	}
	e.stopping = true
	e.event(event.Event{Kind: event.RunInterrupted, Message: InterruptedMessage})
	e.connected()
	inHand := map[string]bool{}
	for _, n := range e.order {
		if n.state == running {
			inHand[n.Host] = true
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for name, h := range e.hosts {
		if inHand[name] {
			e.owned.Go(h.Finish) // one that does not answer takes its time
		}
	}
}

// InterruptedMessage says what an interrupt does, for events.
const InterruptedMessage = "finishing what is in progress; interrupt again to cut it off"

func (e *execution) event(v event.Event) {
	v.Time = time.Now()
	e.o.Events(v)
}

// becauseError is why a step was not begun: another one failed, of which was told then, or was held back itself.
type becauseError struct{ failed *node }

func (b *becauseError) Error() string {
	switch {
	case b.failed.known, b.failed.state == skipped:
		return b.failed.err.Error()
	case errors.Is(b.failed.err, ErrUnknown):
		return b.failed.StepID.String() + " could not be looked at"
	}
	return b.failed.StepID.String() + " failed"
}

func (b *becauseError) Unwrap() error { return b.failed.err }

// goneError is how a step ends that is about a host which was lost.
type goneError struct{ host string }

func (g *goneError) Error() string { return g.host + " " + ErrHostLost.Error() }

func (g *goneError) Unwrap() error { return ErrHostLost }

// giveUp ends what is about a host that does not come back.
func (e *execution) giveUp(host string) {
	if e.gone[host] {
		return
	}
	e.gone[host] = true
	for _, n := range e.order {
		if n.About != host {
			continue
		}
		switch n.state {
		case running:
			n.cut(&goneError{host})
		case ready:
			e.ready = slices.DeleteFunc(e.ready, func(other *node) bool { return other == n })
			e.fail(n, &goneError{host})
		case waiting:
			e.fail(n, &goneError{host})
		}
	}
}

func (e *execution) end(end ending) {
	n := end.node
	lost, _ := errors.AsType[*agent.LostError](end.err)
	if lost != nil {
		e.lost(n.Host)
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
		e.over(n, true)
		if !n.resumed() {
			e.result.Done++
		}
		for _, other := range n.blocks {
			e.consider(other, n)
		}
	case errors.Is(end.err, errInterrupted):
		n.state = waiting
		e.result.Interrupted = true
		e.interrupted() // it may have heard of it first
	default:
		e.fail(n, end.err)
	}
	if lost != nil && lost.Host == n.Host { // the run itself may be lost, too: its locks
		e.giveUp(n.Host)
	}
}

func (e *execution) fail(n *node, err error) {
	e.unready(n)
	n.state, n.err = failed, err
	e.over(n, false)
	e.result.Failed = append(e.result.Failed, Failure{n.StepID, err})
	if errors.Is(err, ErrUnknown) {
		// Nothing was tried. As a rule what did not answer yet does when the rest is done, and whoever plans again sees
		// more.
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
	e.over(n, false)
	e.result.Skipped = append(e.result.Skipped, Failure{n.StepID, why})
	e.event(event.Event{Kind: event.StepSkipped, Host: n.Host, Step: n.Name, Message: why.Error()})
	for _, other := range n.blocks {
		e.consider(other, n)
	}
}
