package ui

import (
	"cmp"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/kinds"
)

// board holds the state of a run for the live display: the running steps and their start times, the waiting hosts and
// their reasons, and the failures. It consumes events and produces rows (see boardrows.go), and does no I/O.
type board struct {
	what  string    // the command and cluster, for example "apply prod"
	start time.Time // start is the time at which the run started.
	// round numbers the current plan-and-apply pass of the run. It is 0 until the first pass starts.
	round       int
	total       int // total is the number of steps in the current plan-and-apply pass.
	done        int
	failed      int
	skipped     int
	interrupted bool
	over        bool
	hosts       map[string]*boardHost
	names       []string // host names in display order
	widestName  int      // widestName is the width of the longest host name, in terminal columns.
	// widestStep is the width of the longest step name so far. It never shrinks, so the columns do not shift back and
	// forth.
	widestStep int
}

// boardHost holds the displayed state of one host.
type boardHost struct {
	name        string
	since       time.Time     // since is the time at which the host began to connect, wait or idle.
	connecting  string        // progress message while connecting, otherwise empty
	unreachable string        // why the host is unreachable
	running     []runningStep // running steps, oldest first
	last        string        // display name of the step that ended last
	done        int           // done counts the host's finished steps in the current plan-and-apply pass.
	failures    []string      // failures describes the host's failed steps, for example "etcd: disk full".
	skipped     string        // why a step was skipped
	// wait describes what the host waits for. It is nil if the host is running a step or has no steps left.
	wait *run.Wait
}

// runningStep is the displayed state of a running step.
type runningStep struct {
	name     string
	phrase   string // names the step in the rows of other hosts
	since    time.Time
	resource string
	message  string
	detail   string // the full text, if message only summarizes a wait
	waits    bool   // waits is true if the message field explains why the step is stalled.
}

func newBoard() *board { return &board{hosts: map[string]*boardHost{}} }

// host returns the displayed state of a host, which it creates on first use.
func (b *board) host(name string) *boardHost {
	h := b.hosts[name]
	if h == nil {
		h = &boardHost{name: name, since: b.start}
		b.hosts[name] = h
		i, _ := slices.BinarySearchFunc(b.names, name, CompareNames)
		b.names = slices.Insert(b.names, i, name)
		b.widestName = max(b.widestName, columns(name))
	}
	return h
}

func (b *board) remove(name string) {
	delete(b.hosts, name)
	b.names = slices.DeleteFunc(b.names, func(other string) bool { return other == name })
}

// step returns the running step with the given name, or nil.
func (h *boardHost) step(name string) *runningStep {
	for i := range h.running {
		if h.running[i].name == name {
			return &h.running[i]
		}
	}
	return nil
}

// event updates the state of the live progress display from an event.
func (b *board) event(v event.Event) {
	switch v.Kind {
	case event.RunStarted:
		b.what = v.Message
		b.start = v.Time
	case event.RoundStarted:
		b.round++
		b.total = v.Total
		b.done = 0
		b.failed = 0
		b.skipped = 0
		b.remove(stepname.WholeCluster) // this row only shows failures
		for _, h := range b.hosts {
			h.done = 0
			h.failures = nil
			h.skipped = ""
			h.wait = nil
			h.since = v.Time
		}
	case event.RunInterrupted:
		b.interrupted = true
	case event.RunDone:
		b.over = true
	}

	// The remaining events concern a single host.
	if v.Host == "" {
		return
	}
	switch v.Kind {
	case event.HostConnecting, event.HostConnected, event.HostFailed, event.HostLost:
		b.connection(b.host(v.Host), v)
	case event.StepStarted, event.StepWaiting, event.StepRetried, event.StepDone, event.StepFailed, event.StepSkipped,
		event.ResourceStarted, event.ResourceProgress:
		b.work(b.host(v.Host), v)
	}
}

// connection updates the live progress display from an event about a host's connection.
func (b *board) connection(h *boardHost, v event.Event) {
	switch v.Kind {
	case event.HostConnecting:
		if h.connecting == "" {
			h.since = v.Time
		}
		h.connecting = v.Message
	case event.HostLost:
		h.connecting = "reconnecting"
		h.since = v.Time
	case event.HostConnected:
		h.connecting = ""
		h.unreachable = ""
		h.since = v.Time
	case event.HostFailed:
		h.connecting = ""
		h.since = v.Time
		h.unreachable = cmp.Or(withoutPrefix(v.Error, v.Host+": "), "reason unknown")
	}
}

// work updates the live progress display from an event about a step or one of its resources.
func (b *board) work(h *boardHost, v event.Event) {
	s := h.step(v.Step) // nil unless the step is already running
	endStep := func() {
		h.running = slices.DeleteFunc(h.running, func(s runningStep) bool { return s.name == v.Step })
		h.last = stepname.Display(v.Step)
		h.since = v.Time
	}

	switch v.Kind {
	case event.StepStarted:
		h.running = append(h.running, runningStep{name: v.Step, phrase: v.About.Phrase(v.Host, v.Step), since: v.Time})
		h.wait = nil
		b.widestStep = max(b.widestStep, columns(stepname.Display(v.Step)))
	case event.StepDone:
		endStep()
		b.done++
		h.done++
	case event.StepFailed:
		endStep()
		b.failed++
		subject := b.host(v.About.Row(v.Host))
		subject.failures = append(subject.failures, stepname.Display(v.Step)+": "+stepOf(v).Cause(v.Error))
	case event.StepSkipped:
		b.skipped++
		h.skipped = cmp.Or(h.skipped, v.Message, "reason unknown")
	}

	// The remaining events report the progress of a running step.
	if s == nil {
		return
	}

	s.detail = ""
	switch v.Kind {
	case event.ResourceStarted:
		s.resource = kinds.DisplayKey(v.Resource)
		s.message = ""
		s.waits = false
	case event.ResourceProgress:
		s.message = v.Message
	case event.StepWaiting:
		s.resource = ""
		s.message = waitingText(v)
		s.waits = true
		if v.Summary != "" {
			s.message = "waiting: " + v.Summary
			s.detail = v.Message
		}
	case event.StepRetried:
		s.resource = ""
		s.message = "retrying: " + v.Message
		s.waits = true
	}
}

// waits replaces the list of hosts that the live progress display shows as waiting.
func (b *board) waits(list []run.Wait) {
	for _, h := range b.hosts {
		h.wait = nil
	}
	for i := range list {
		if h := b.host(list[i].Step.Host); len(h.running) == 0 {
			h.wait = &list[i]
		}
	}
}

// permanentRows returns the lines that an event leaves in the terminal's scrollback: failures and notices. Transient
// states appear only in the live display. Skipped steps, of which there can be thousands, are only counted; the final
// message names their cause.
func permanentRows(v event.Event) []Row {
	if v.Planned { // the printed plan already shows this warning
		return nil
	}
	switch v.Kind {
	case event.HostFailed, event.StepFailed:
		return []Row{{Text: plainText(Line(v), true), Red: true}}
	case event.RunInterrupted, event.HostLost, event.LockWaiting, event.Note, event.Warning:
		return []Row{{Text: plainText(Line(v), true)}}
	}
	return nil
}
