package journal

import (
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// Timeline describes what a run did and when, host by host. All points in time are offsets from the start of the run.
type Timeline struct {
	Started time.Time
	Elapsed time.Duration
	What    string
	// Outcome and Error have the same meaning as in Report.
	Outcome, Error string
	// Hosts lists the hosts in the order of their first event. A step belongs to its subject, which may be
	// stepname.WholeCluster.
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
	// SubjectOnly is true if the run did not use a host of this name, and other hosts ran all the steps.
	SubjectOnly bool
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
	// After names the prerequisite step that finished last, as users see it.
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
	builder := &timelineBuilder{Timeline: t, hosts: map[string]*HostTimeline{}, connecting: map[string]*Span{},
		current: newRound(0)} // an empty round stands for the time before the first one
	for _, v := range events {
		builder.addEvent(v)
	}
	builder.finish()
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

// phrase names a step for users, given its host and name as in event.Event.After. The empty string stays empty.
func (r *round) phrase(after string) string {
	host, step, found := strings.Cut(after, " ")
	if !found {
		return after
	}
	var about stepname.About
	if s := r.steps[after]; s != nil {
		about = s.About
	}
	return about.Phrase(host, step)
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

// row returns the timeline of an event's subject, which it creates on first use.
func (b *timelineBuilder) row(v event.Event) *HostTimeline {
	name := v.About.Row(v.Host)
	h := b.hosts[name]
	if h == nil {
		h = &HostTimeline{Name: name, SubjectOnly: true}
		b.hosts[name] = h
		b.Hosts = append(b.Hosts, h)
	}
	if name == v.Host {
		h.SubjectOnly = false
	}
	return h
}

// addEvent adds the next event of the run to the timeline.
func (b *timelineBuilder) addEvent(v event.Event) {
	at := v.Time.Sub(b.Started)
	key := v.Host + " " + v.Step
	step := b.current.steps[key] // nil unless the step has started; wait and endWait accept nil
	switch v.Kind {
	case event.RunStarted:
		b.What = v.Message
	case event.HostConnecting, event.HostConnected, event.HostFailed, event.HostLost:
		b.connectionChanged(v, at)
	case event.LockWaiting:
		b.lockWaiting(v, at)
	case event.LockTaken:
		b.locked = true
		b.endLockWait(at)
	case event.RoundStarted:
		b.locked = true
		b.endLockWait(at)
		b.endRound(at)
		b.Rounds = append(b.Rounds, at)
		b.current = newRound(at)
	case event.StepStarted:
		b.stepStarted(v, at)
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
			step.Resources = append(step.Resources, Spent{Host: v.Host, Step: v.Step, About: v.About,
				Resource: v.Resource, Begin: at - v.Elapsed, Elapsed: v.Elapsed})
		}
	case event.StepDone, event.StepFailed:
		b.stepEnded(v, at)
	case event.StepSkipped:
		h := b.row(v)
		h.Skipped = append(h.Skipped, v)
	case event.RunInterrupted:
		b.Outcome = "interrupted"
		b.Interrupts = append(b.Interrupts, at)
	case event.RunDeclined:
		b.Outcome = "declined"
	case event.RunDone:
		b.Error = v.Error
		switch {
		case b.Outcome == "interrupted", b.Outcome == "declined": // keep the more specific outcome
		case v.Error == "":
			b.Outcome = "done"
		default:
			b.Outcome = "failed"
		}
	}
}

// connectionChanged records an event about a host's connection. The first event of a connection attempt opens a span,
// and its success or failure closes it.
func (b *timelineBuilder) connectionChanged(v event.Event, at time.Duration) {
	h := b.row(v)
	if v.Kind == event.HostLost {
		h.Lost = append(h.Lost, at)
		return
	}

	attempt := b.connecting[v.Host]
	if attempt == nil {
		attempt = &Span{Spent: Spent{Host: v.Host, Step: "connecting", Begin: at - v.Elapsed}}
		b.connecting[v.Host] = attempt
		h.Connecting = append(h.Connecting, attempt)
	}
	if v.Kind == event.HostConnecting {
		attempt.Said = append(attempt.Said, Moment{At: at, Text: v.Message})
		return
	}

	delete(b.connecting, v.Host)
	attempt.Elapsed = at - attempt.Begin
	attempt.State = Done
	attempt.Error = v.Error
	if v.Kind == event.HostFailed {
		attempt.State = Failed
		b.Failures = append(b.Failures, v)
		return
	}
	h.Connected = true
}

// lockWaiting records a wait for a lock. Until the run has acquired its locks, the wait is attributed to the run as a
// whole; afterwards, to the steps running on that host.
func (b *timelineBuilder) lockWaiting(v event.Event, at time.Duration) {
	if b.locked {
		for _, s := range b.current.steps {
			if s.Host == v.Host && s.State == Unfinished {
				s.wait(at, v.Message)
			}
		}
		return
	}
	b.endLockWait(at)
	b.Locks = append(b.Locks, Pause{Begin: at, Why: v.Message})
	b.waiting = true
}

func (b *timelineBuilder) endLockWait(at time.Duration) {
	if b.waiting {
		last := &b.Locks[len(b.Locks)-1]
		last.Elapsed = at - last.Begin
	}
	b.waiting = false
}

// stepStarted records the start of a step, and which step it waited for last. The critical path follows these links.
// Delays shorter than startLatency are normal, and are not recorded as waits.
func (b *timelineBuilder) stepStarted(v event.Event, at time.Duration) {
	span := &Span{Spent: Spent{Host: v.Host, Step: v.Step, About: v.About, Begin: at}, After: b.current.phrase(v.After),
		before: b.current.steps[v.After]}
	readyAt := b.current.begin
	if span.before != nil {
		readyAt = span.before.End()
	}
	if at-readyAt >= startLatency {
		// The step was ready earlier, but a concurrency limit held it back until another step ended.
		span.SlotWait = at - readyAt
		span.before = b.current.latest
	}

	// Record the gap if nothing has run on the host since its last step, or since the round began.
	h := b.row(v)
	if idleSince := max(h.since, b.current.begin); h.running == 0 && at-idleSince >= startLatency {
		h.Idle = append(h.Idle, Idle{Begin: idleSince, Elapsed: at - idleSince, Next: span})
	}
	h.running++
	b.current.steps[v.Host+" "+v.Step] = span
	h.Steps = append(h.Steps, span)
}

// stepEnded records the outcome of a step.
func (b *timelineBuilder) stepEnded(v event.Event, at time.Duration) {
	h := b.row(v)
	span := b.current.steps[v.Host+" "+v.Step]
	began := span != nil
	if began {
		h.running--
		h.since = at
	} else { // the step failed without starting
		span = &Span{Spent: Spent{Host: v.Host, Step: v.Step, About: v.About, Begin: at}}
		h.Steps = append(h.Steps, span)
	}

	span.endWait(at)
	span.Elapsed = at - span.Begin
	span.State = Done
	if v.Kind == event.StepFailed {
		span.State = Failed
		span.Error = v.Error
		b.Failures = append(b.Failures, v)
	}
	if began && at >= b.current.end { // the round's critical path ends at the step that ends last
		b.current.latest = span
		b.current.end = at
	}
}

// endRound adds the finished round's steps to the critical path, followed by the planning phase before the next round.
func (b *timelineBuilder) endRound(at time.Duration) {
	b.Critical = append(b.Critical, b.current.path()...)
	what := "looking and planning again"
	if len(b.Rounds) == 0 {
		what = "connecting, looking and planning"
	}
	b.phase(what, at) // planning is always on the critical path
}

// phase records a period without steps, such as planning. It lasts from the end of the last step, or the start of the
// run, until the given time.
func (b *timelineBuilder) phase(what string, at time.Duration) {
	s := &Span{Spent: Spent{Step: what, Begin: b.current.end, Elapsed: at - b.current.end}, State: Done}
	b.Phases = append(b.Phases, s)
	b.Critical = append(b.Critical, s)
}

// finish completes the timeline after the last event. It records the time after the last step as a phase, closes all
// spans that are still open, and numbers the spans on the critical path.
func (b *timelineBuilder) finish() {
	b.Critical = append(b.Critical, b.current.path()...)
	sinceLastStep := b.Elapsed - b.current.end
	if sinceLastStep >= startLatency && b.Outcome != "unfinished" {
		phaseName := "ending"
		switch {
		case len(b.Rounds) == 0:
			phaseName = "connecting, looking and planning"
		case b.Outcome == "done":
			phaseName = "looking whether anything is left"
		}
		b.phase(phaseName, b.Elapsed)
	}

	b.endLockWait(b.Elapsed)
	for _, h := range b.Hosts {
		for _, s := range slices.Concat(h.Connecting, h.Steps) {
			if s.State == Unfinished {
				s.endWait(b.Elapsed)
				s.Elapsed = b.Elapsed - s.Begin
			}
		}
	}

	for i, s := range b.Critical {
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
