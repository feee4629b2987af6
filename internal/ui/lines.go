package ui

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// longWait is the time that a host must wait for other hosts before the wait is logged. Shorter waits are frequent, and
// evident from the log lines about steps.
const longWait = 10 * time.Second

// lines is the View for logs and JSON output. It writes events one after another, and reports once when a host has been
// waiting for a long time.
type lines struct {
	stop    context.CancelFunc
	stopped sync.WaitGroup

	mu    sync.Mutex
	write func(event.Event)
	log   *textLog // nil for JSON output
	waits []run.Wait
	// since holds the time at which each step began to wait, or zero once that wait has been reported.
	since       map[wait]time.Time
	interrupted bool
}

// wait identifies a waiting step and the condition that it waits for. It excludes the reason for the delay, which can
// change while the step waits.
type wait struct {
	step plan.StepID
	what string
}

// newLines returns a View that passes each event to write. Until Close, a goroutine reports long waits and the progress
// of log, which is nil for JSON output.
func newLines(write func(event.Event), log *textLog) *lines {
	ctx, stop := context.WithCancel(context.Background())
	l := &lines{stop: stop, write: write, log: log}
	l.stopped.Go(func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-tick.C:
				l.reportLongWaits(now)
				l.withLog(func() { l.log.tick(now) })
			}
		}
	})
	return l
}

func (l *lines) Event(v event.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch v.Kind {
	case event.StepStarted:
		l.waits = slices.DeleteFunc(l.waits, func(w run.Wait) bool { return w.Step.Host == v.Host })
	case event.RunInterrupted: // no more steps will start, so no host is waiting
		l.waits = nil
		l.interrupted = true
	}
	l.write(v)
}

// Waits replaces the list of waiting steps, and keeps the start time of each wait that continues.
func (l *lines) Waits(list []run.Wait) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.interrupted { // no more steps will start, so no host is waiting
		return
	}

	since := map[wait]time.Time{}
	for _, w := range list {
		key := wait{step: w.Step, what: w.For}
		begun, known := l.since[key]
		if !known {
			begun = time.Now()
		}
		since[key] = begun
	}
	l.waits = list
	l.since = since
}

// reportLongWaits writes an event for each host that has been waiting for a long time and has not been reported yet.
func (l *lines) reportLongWaits(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, w := range l.waits {
		key := wait{step: w.Step, what: w.For}
		if since := l.since[key]; since.IsZero() || now.Sub(since) < longWait {
			continue
		}
		l.since[key] = time.Time{} // zero marks the wait as reported
		v := event.Event{Time: now, Kind: event.HostWaiting, Host: w.Step.Host, Step: w.Step.Name, About: w.About,
			Message: w.For}
		if w.Why != "" {
			v.Message += ": " + w.Why
		}
		l.write(v)
	}
}

// withLog calls do under the lock, if the output is text.
func (l *lines) withLog(do func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.log != nil {
		do()
	}
}

func (l *lines) Plan(p *plan.Plan) { l.withLog(func() { l.log.plan(p) }) }

func (l *lines) Pause() { l.withLog(l.log.flush) }
func (*lines) Resume()  {}

func (l *lines) Close() {
	l.stop()
	l.stopped.Wait()
	l.withLog(func() { l.log.event(event.Event{Kind: event.RunDone}) })
}
