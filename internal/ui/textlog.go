package ui

import (
	"fmt"
	"io"
	"time"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// textLog writes the events of a run as plain lines.
type textLog struct {
	w        io.Writer
	start    time.Time
	full     bool
	causes   heldCauses
	details  heldDetails
	progress progress
	// batch collects the lines that many hosts produce at the same moment, to merge them.
	batch []hostrange.Message
}

func (l *textLog) plan(p *plan.Plan) {
	l.write(l.causes.plan(p))
	l.progress = newProgress(p, time.Now())
}

func (l *textLog) event(v event.Event) {
	l.progress.event(v, time.Now())
	if l.full {
		v.Awaited = ""
	}
	if v, shown := l.details.filter(v); shown {
		l.write(l.causes.filter(v))
	}
	if v.Kind == event.RunDone {
		l.flush()
	}
}

func (l *textLog) tick(now time.Time) {
	l.write(l.details.due(now))
	l.flush()
	if line := l.progress.due(now); line != "" {
		l.print(line)
	}
}

// write prints a line for each event. It collects the lines that many hosts produce at once in l.batch, so that flush
// can merge them.
func (l *textLog) write(events []event.Event) {
	for _, v := range events {
		trouble := v.Kind == event.StepFailed || v.Kind == event.StepRetried
		switch line := Line(v); {
		case line == "", !l.full && !trouble && stepname.IsBookkeeping(v.Step): // not logged
		case v.Kind == event.HostWaiting, v.Kind == event.StepSkipped, v.Kind == event.HostFailed:
			l.batch = append(l.batch, hostrange.Message{Host: v.Subject(), Text: line})
		default:
			l.flush()
			l.print(line)
		}
	}
}

func (l *textLog) flush() {
	for _, line := range hostrange.Merge(l.batch) {
		l.print(line)
	}
	l.batch = nil
}

func (l *textLog) print(line string) {
	_, _ = fmt.Fprintf(l.w, "%6.1fs  %s\n", time.Since(l.start).Seconds(), line)
}
