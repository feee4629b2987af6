package journal

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// Timeline describes what a run did and when, host by host. All points in time are offsets from the start of the run.
type Timeline struct {
	Started time.Time
	Elapsed time.Duration
	What    string
	// Outcome and Error have the same meaning as in Report.
	Outcome, Error string
	// Hosts lists the hosts in the order of their first event.
	Hosts []*HostTimeline
	// Rounds holds the start time of each plan-and-apply round.
	Rounds []time.Duration
	// Phases holds the periods that belong to no host: the time before each plan-and-apply round and after the last
	// round.
	Phases []*Span
	// Locks holds the periods spent waiting for locks held by other runs.
	Locks []Pause
	// Interrupts holds the times at which the run was interrupted.
	Interrupts []time.Duration
	// Critical is the critical path: the chain of steps and phases that determined the length of the run, in order. Its
	// spans also appear in Phases or Hosts.
	Critical []*Span
	// Failures holds the events of failed hosts and steps, in order.
	Failures []event.Event
}

// HostTimeline describes what a run did on one host.
type HostTimeline struct {
	Name string
	// Connected reports whether the run ever connected to the host.
	Connected bool
	// Connecting holds one span per connection attempt.
	Connecting []*Span
	// Steps holds the host's steps in the order in which they started.
	Steps []*Span
	// Idle holds the periods in which the host had work left but no step was running.
	Idle []Idle
	// Lost holds the times at which the connection was lost.
	Lost []time.Duration
	// Skipped holds the events of the host's skipped steps, with their reasons.
	Skipped []event.Event

	running int           // number of running steps
	since   time.Duration // time at which the host's latest step ended
}

// State is the outcome of a step, a connection attempt or a phase of the run.
type State int

// The possible outcomes of a period in the timeline. Unfinished means that the journal does not record the end, because
// the run was interrupted or killed.
const (
	Unfinished State = iota
	Done
	Failed
)

// Span is a step, a connection attempt or a phase of the run.
type Span struct {
	// Spent holds the start time and duration. Unlike in a Report, a step's resources are listed in the order in which
	// they finished.
	Spent
	State State
	Error string
	// After names the prerequisite step that finished last, as a host name and a step name separated by a space.
	After string
	// SlotWait is the delay between the step becoming ready and starting. It is caused by the limits on disrupted hosts
	// and on parallel steps.
	SlotWait time.Duration
	// Waits holds the periods in which the step waited for its health checks to pass or for a transient error to clear.
	Waits []Pause
	// Retries holds the time and reason of each retry.
	Retries []Moment
	// Said holds the progress messages of a connection attempt.
	Said []Moment
	// Critical is the span's position on the critical path, starting at 1, or 0 if it is not on the path.
	Critical int

	waiting bool  // whether the last element of Waits is still open
	before  *Span // the step in the same round that this step waited for last
}

// End returns the time at which the span ended.
func (s *Span) End() time.Duration { return s.Begin + s.Elapsed }

// Pause is a period of waiting.
type Pause struct {
	Begin, Elapsed time.Duration
	// Why describes what was awaited and why it was not ready.
	Why string
}

// Moment is a message with its time.
type Moment struct {
	At   time.Duration
	Text string
}

// Idle is a period in which a host ran no step because its next step could not start yet.
type Idle struct {
	Begin, Elapsed time.Duration
	// Next is the step that started at the end of the period.
	Next *Span
}

// startLatency is the longest normal delay between a step's prerequisites finishing and the step starting. A longer
// delay means that the limit on disrupted hosts or on parallel steps held the step back.
const startLatency = 100 * time.Millisecond

// MakeTimeline builds the timeline of a run from its events.
func MakeTimeline(events []event.Event) *Timeline {
	t := &Timeline{Outcome: "unfinished"}
	if len(events) == 0 {
		return t
	}
	t.Started = events[0].Time
	t.Elapsed = events[len(events)-1].Time.Sub(t.Started)
	g := &timelineBuilder{Timeline: t, hosts: map[string]*HostTimeline{}, connecting: map[string]*Span{},
		current: newRound(0)}
	for _, v := range events {
		g.event(v)
	}
	g.end()
	return t
}

// timelineBuilder builds a Timeline from a sequence of events.
type timelineBuilder struct {
	*Timeline
	hosts      map[string]*HostTimeline
	connecting map[string]*Span // open connection attempts, by host
	locked     bool             // the run holds its locks, so any further lock wait belongs to a step
	waiting    bool             // whether the last element of Locks is still open
	current    *round
}

// round holds the timing of the steps in the current plan-and-apply round.
type round struct {
	begin  time.Duration
	steps  map[string]*Span // the round's steps, by host and step name
	latest *Span            // the step that ended last
	end    time.Duration    // when the last step ended, or the round's start if no step has ended
}

func newRound(begin time.Duration) *round {
	return &round{begin: begin, steps: map[string]*Span{}, end: begin}
}

// path returns the critical path of the round, in order.
func (r *round) path() []*Span {
	var path []*Span
	for s := r.latest; s != nil; s = s.before {
		path = append(path, s)
	}
	slices.Reverse(path)
	return path
}

func (g *timelineBuilder) host(name string) *HostTimeline {
	h := g.hosts[name]
	if h == nil {
		h = &HostTimeline{Name: name}
		g.hosts[name] = h
		g.Hosts = append(g.Hosts, h)
	}
	return h
}

// event adds the next event of the run to the timeline.
func (g *timelineBuilder) event(v event.Event) {
	at := v.Time.Sub(g.Started)
	key := v.Host + " " + v.Step
	step := g.current.steps[key] // nil unless the event concerns a step that has started
	switch v.Kind {
	case event.RunStarted:
		g.What = v.Message
	case event.HostConnecting, event.HostConnected, event.HostFailed, event.HostLost:
		g.connection(v, at)
	case event.LockWaiting:
		g.lockWaiting(v, at)
	case event.LockTaken:
		g.locked = true
		g.endLockWait(at)
	case event.RoundStarted:
		g.locked = true
		g.endLockWait(at)
		g.endRound(at)
		g.Rounds = append(g.Rounds, at)
		g.current = newRound(at)
	case event.StepStarted:
		g.begin(v, at)
	case event.StepWaiting:
		step.wait(at, v.Message)
	case event.StepRetried:
		if step != nil {
			step.Retries = append(step.Retries, Moment{At: at, Text: v.Message})
		}
		step.wait(at, "retrying: "+v.Message)
	case event.ResourceStarted:
		step.endWait(at)
	case event.ResourceDone:
		step.endWait(at - v.Elapsed)
		if step != nil {
			step.Resources = append(step.Resources, Spent{Host: v.Host, Step: v.Step, Resource: v.Resource,
				Begin: at - v.Elapsed, Elapsed: v.Elapsed})
		}
	case event.StepDone, event.StepFailed:
		g.stepEnded(v, at)
	case event.StepSkipped:
		h := g.host(v.Host)
		h.Skipped = append(h.Skipped, v)
	case event.RunInterrupted:
		g.Outcome = "interrupted"
		g.Interrupts = append(g.Interrupts, at)
	case event.RunDeclined:
		g.Outcome = "declined"
	case event.RunDone:
		g.Error = v.Error
		switch {
		case g.Outcome == "interrupted", g.Outcome == "declined": // keep the more specific outcome
		case v.Error == "":
			g.Outcome = "done"
		default:
			g.Outcome = "failed"
		}
	}
}

// connection records an event about a host's connection. The first event of a connection attempt opens a span, and its
// success or failure closes it.
func (g *timelineBuilder) connection(v event.Event, at time.Duration) {
	h := g.host(v.Host)
	if v.Kind == event.HostLost {
		h.Lost = append(h.Lost, at)
		return
	}

	attempt := g.connecting[v.Host]
	if attempt == nil {
		attempt = &Span{Spent: Spent{Host: v.Host, Step: "connecting", Begin: at - v.Elapsed}}
		g.connecting[v.Host] = attempt
		h.Connecting = append(h.Connecting, attempt)
	}
	if v.Kind == event.HostConnecting {
		attempt.Said = append(attempt.Said, Moment{At: at, Text: v.Message})
		return
	}

	delete(g.connecting, v.Host)
	attempt.Elapsed = at - attempt.Begin
	attempt.State = Done
	attempt.Error = v.Error
	if v.Kind == event.HostFailed {
		attempt.State = Failed
		g.Failures = append(g.Failures, v)
		return
	}
	h.Connected = true
}

// lockWaiting records a wait for a lock. Until the run has acquired its locks, the wait is attributed to the run as a
// whole; afterwards, to the steps running on that host.
func (g *timelineBuilder) lockWaiting(v event.Event, at time.Duration) {
	if g.locked {
		for _, s := range g.host(v.Host).Steps {
			if s.State == Unfinished {
				s.wait(at, v.Message)
			}
		}
		return
	}
	g.endLockWait(at)
	g.Locks = append(g.Locks, Pause{Begin: at, Why: v.Message})
	g.waiting = true
}

func (g *timelineBuilder) endLockWait(at time.Duration) {
	if g.waiting {
		last := &g.Locks[len(g.Locks)-1]
		last.Elapsed = at - last.Begin
	}
	g.waiting = false
}

// begin records the start of a step, and which step it waited for last.
func (g *timelineBuilder) begin(v event.Event, at time.Duration) {
	span := &Span{Spent: Spent{Host: v.Host, Step: v.Step, Begin: at}, After: v.After, before: g.current.steps[v.After]}
	readyAt := g.current.begin
	if span.before != nil {
		readyAt = span.before.End()
	}
	if at-readyAt >= startLatency {
		// The step was ready earlier, but a concurrency limit held it back until another step ended.
		span.SlotWait = at - readyAt
		span.before = g.current.latest
	}

	// Record the gap if nothing has run on the host since its last step, or since the round began.
	h := g.host(v.Host)
	if idleSince := max(h.since, g.current.begin); h.running == 0 && at-idleSince >= startLatency {
		h.Idle = append(h.Idle, Idle{Begin: idleSince, Elapsed: at - idleSince, Next: span})
	}
	h.running++
	g.current.steps[v.Host+" "+v.Step] = span
	h.Steps = append(h.Steps, span)
}

// stepEnded records the outcome of a step.
func (g *timelineBuilder) stepEnded(v event.Event, at time.Duration) {
	h := g.host(v.Host)
	span := g.current.steps[v.Host+" "+v.Step]
	began := span != nil
	if began {
		h.running--
		h.since = at
	} else { // the step failed without starting
		span = &Span{Spent: Spent{Host: v.Host, Step: v.Step, Begin: at}}
		h.Steps = append(h.Steps, span)
	}

	span.endWait(at)
	span.Elapsed = at - span.Begin
	span.State = Done
	if v.Kind == event.StepFailed {
		span.State = Failed
		span.Error = v.Error
		g.Failures = append(g.Failures, v)
	}
	if began && at >= g.current.end { // the round's critical path ends at the step that ends last
		g.current.latest = span
		g.current.end = at
	}
}

// endRound adds the finished round's steps to the critical path, followed by the planning phase before the next round.
func (g *timelineBuilder) endRound(at time.Duration) {
	g.Critical = append(g.Critical, g.current.path()...)
	what := "looking and planning again"
	if len(g.Rounds) == 0 {
		what = "connecting, looking and planning"
	}
	g.phase(what, at) // planning is always on the critical path
}

// phase records a period without steps, such as planning. It lasts from the end of the last step, or the start of the
// run, until the given time.
func (g *timelineBuilder) phase(what string, at time.Duration) {
	s := &Span{Spent: Spent{Step: what, Begin: g.current.end, Elapsed: at - g.current.end}, State: Done}
	g.Phases = append(g.Phases, s)
	g.Critical = append(g.Critical, s)
}

// end records the final phase and closes all spans that are still open.
func (g *timelineBuilder) end() {
	g.Critical = append(g.Critical, g.current.path()...)
	if sinceLastStep := g.Elapsed - g.current.end; sinceLastStep >= startLatency && g.Outcome != "unfinished" {
		phaseName := "ending"
		switch {
		case len(g.Rounds) == 0:
			phaseName = "connecting, looking and planning"
		case g.Outcome == "done":
			phaseName = "looking whether anything is left"
		}
		g.phase(phaseName, g.Elapsed)
	}

	g.endLockWait(g.Elapsed)
	for _, h := range g.Hosts {
		for _, s := range slices.Concat(h.Connecting, h.Steps) {
			if s.State == Unfinished {
				s.endWait(g.Elapsed)
				s.Elapsed = g.Elapsed - s.Begin
			}
		}
	}

	for i, s := range g.Critical {
		s.Critical = i + 1
	}
}

// wait starts a new waiting period with the given reason. It does nothing on a nil span, which stands for a step whose
// start was not recorded.
func (s *Span) wait(at time.Duration, why string) {
	if s == nil {
		return
	}
	s.endWait(at)
	s.Waits = append(s.Waits, Pause{Begin: at, Why: why})
	s.waiting = true
}

func (s *Span) endWait(at time.Duration) {
	if s == nil || !s.waiting {
		return
	}
	last := &s.Waits[len(s.Waits)-1]
	last.Elapsed = max(0, at-last.Begin)
	s.waiting = false
}
