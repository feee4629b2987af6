// Package ui displays events: as a live status of all hosts on a terminal, as plain lines elsewhere, or as JSON lines
// for programs. It does not depend on what produces the events.
package ui

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// View displays the events of a run. A run with steps must end with event.RunDone, which holds the error that the
// caller prints.
type View interface {
	// Event displays one event. It is safe for concurrent use.
	Event(v event.Event)
	// Waits replaces the list of waiting hosts. It is safe for concurrent use.
	Waits(list []run.Wait)
	// Plan announces the plan that is printed or run next.
	Plan(p *plan.Plan)
	// Pause clears the live display, so that the caller can print or prompt. Resume restores it.
	Pause()
	Resume()
	// Close stops drawing. Lines meant for the scrollback, such as failures, stay on screen.
	Close()
}

// Live is a terminal View that can also show content other than a run's progress, such as "status --watch".
type Live interface {
	View
	// Show replaces the live progress display with the given content from now on. The content stays on screen after
	// Close.
	Show(content Content)
}

// Content is a function that returns the rows of a live display at a given time. The rows must be narrower and fewer
// than the terminal's. It is called after an update, after a resize, and once per second.
type Content func(now time.Time, width, height int) []Row

// Options selects what a View shows.
type Options struct {
	JSON bool
	// Full also logs bookkeeping, and every detail of a wait.
	Full bool
	// PrintsPlan is set if the command prints a plan, which states why hosts cannot be used.
	PrintsPlan bool
	// Plain selects plain lines even on a terminal.
	Plain bool
}

// New returns a view for w: JSON lines if jsonLines is true, a live display if w is a terminal, and plain lines
// otherwise.
func New(w io.Writer, jsonLines bool) View { return Options{JSON: jsonLines}.New(w) }

// New returns a view for w: JSON lines if o.JSON is set, a live display if w is a capable terminal, and plain lines
// otherwise.
func (o Options) New(w io.Writer) View {
	if o.JSON {
		encoder := json.NewEncoder(w)
		// If the reader has gone away, a later write reports the error.
		write := func(v event.Event) { _ = encoder.Encode(v) }
		var noTextLog *textLog
		return newLines(write, noTextLog)
	}
	if screen, isTerminal := ScreenOf(w); isTerminal && !o.Plain && os.Getenv("TERM") != "dumb" {
		color := os.Getenv("NO_COLOR") == ""
		t := newTerminal(screen, color, screen.Size)
		// Take the lock, because newTerminal has already started the goroutine that draws.
		t.mu.Lock()
		defer t.mu.Unlock()
		t.causes.planFollows = o.PrintsPlan
		return t
	}
	log := &textLog{w: w, start: time.Now(), full: o.Full, causes: heldCauses{planFollows: o.PrintsPlan}}
	return newLines(log.event, log)
}

func stepOf(v event.Event) plan.StepID { return plan.StepID{Host: v.Host, Name: v.Step} }

// Line formats an event as a log line. It returns "" for events that only report progress.
func Line(v event.Event) string {
	where := v.Host
	if v.Step != "" {
		where = v.Title()
	}
	switch v.Kind {
	case event.HostFailed: // turn "HOST: error" into "HOST: FAILED: error"
		return strings.Replace(hostrange.About(v.Host, v.Error).Text, ": ", ": FAILED: ", 1)
	case event.HostLost:
		return v.Host + ": connection lost; reconnecting"
	case event.LockWaiting, event.Note:
		if v.Host != "" {
			return v.Host + ": " + v.Message
		}
		return v.Message
	case event.Warning:
		if !v.Planned { // the printed plan shows its own warnings
			return "Warning: " + v.Message
		}
	case event.HostWaiting:
		return fmt.Sprintf("%s: %s%s", where, waitsFor, v.Message)
	case event.StepStarted:
		return where
	case event.StepWaiting:
		return where + ": " + waitingText(v)
	case event.StepDone:
		return fmt.Sprintf("%s: done in %s", where, Seconds(v.Elapsed))
	case event.StepFailed:
		return strings.TrimSuffix(where+": FAILED: "+stepOf(v).Cause(v.Error), ": ")
	case event.StepRetried:
		return fmt.Sprintf("%s: retrying: %s", where, v.Message)
	case event.StepSkipped:
		return strings.TrimSuffix(where+": skipped: "+v.Message, ": ")
	case event.RunInterrupted:
		return "interrupted: " + v.Message
	}
	return ""
}

func withoutPrefix(s, prefix string) string {
	return cmp.Or(strings.TrimPrefix(s, prefix), s)
}

// Seconds formats a duration for users: in tenths of a second below a minute, and in whole seconds above.
func Seconds(d time.Duration) string {
	if d >= time.Minute {
		return d.Round(time.Second).String()
	}
	return fmt.Sprintf("%.1fs", d.Seconds())
}
