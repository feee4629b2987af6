package ui

import (
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// holdTime is how long a cause waits for the end of the run. The user of a longer run needs it earlier.
const holdTime = time.Minute

// noFinalError makes heldCauses.release return every held cause.
const noFinalError = ""

// heldCauses holds back the reasons why steps failed or were skipped, because the command's final error states them. It
// releases those that the final error lacks.
type heldCauses struct {
	events []event.Event
	// planFollows also holds back why hosts cannot be used, until the plan that states it.
	planFollows bool
}

// plan returns the held failures of hosts that a plan does not report.
func (h *heldCauses) plan(p *plan.Plan) (printed []event.Event) {
	if h.planFollows {
		h.events = slices.DeleteFunc(h.events,
			func(v event.Event) bool { return p.Missing[v.Host] != "" || p.Skipped.Has(v.Host) })
		printed = h.release(noFinalError)
	}
	h.planFollows = false
	return printed
}

// filter returns the events to print in place of v. It holds back the cause of a failed or skipped step, because the
// command's final error normally states it. Held causes are released when the run ends or is interrupted, or after
// holdTime.
func (h *heldCauses) filter(v event.Event) (printed []event.Event) {
	switch {
	case v.Kind == event.RoundStarted: // the round skips a step again if its cause remains
		h.events = slices.DeleteFunc(h.events, isSkip)
	case v.Kind == event.RunDone:
		// Drop the failures of the hosts that the run left out. A plan normally does that, but a run without changes
		// announces no plan.
		h.events = slices.DeleteFunc(h.events,
			func(held event.Event) bool { return held.Kind == event.HostFailed && v.Skipped.Has(held.Host) })
		if v.Error == "" { // a later round has made up for the skipped steps
			h.events = slices.DeleteFunc(h.events, isSkip)
		}
		printed = h.release(v.Error)
	case v.Kind == event.StepDone:
		h.events = slices.DeleteFunc(h.events,
			func(held event.Event) bool { return isSkip(held) && stepOf(held) == stepOf(v) })
	case v.Kind == event.RunInterrupted, h.isOverdue(v):
		printed = h.release(noFinalError)
	}

	if v.Kind == event.HostFailed && h.planFollows { // the plan will state why the host cannot be used
		h.events = append(h.events, v)
		return printed
	}

	if v.Kind == event.StepFailed || v.Kind == event.StepSkipped { // print the outcome now, without its cause
		h.events = append(h.events, v)
		v.Error = ""
		v.Message = ""
	}
	return append(printed, v)
}

// isOverdue reports whether the held causes must be printed before v. If only skips are held, they wait for the next
// event of a step. If none follows, the run may have repaired their cause.
func (h *heldCauses) isOverdue(v event.Event) bool {
	mayBeRepaired := v.Step == "" && lists.Count(h.events, isSkip) == len(h.events)
	return len(h.events) > 0 && !mayBeRepaired && v.Time.Sub(h.events[0].Time) > holdTime
}

func isSkip(v event.Event) bool { return v.Kind == event.StepSkipped }

// release forgets all held events, and returns a note for each distinct cause that finalError, the text of the
// command's final error, does not state.
func (h *heldCauses) release(finalError string) []event.Event {
	// A failure has its cause in v.Error, and a skipped step has it in v.Message.
	cause := func(v event.Event) hostrange.Message {
		return hostrange.Message{Host: v.Subject(), Text: stepOf(v).Cause(v.Error) + v.Message}
	}
	// The cause of a skipped step has the form "first: rest". The final error may state these parts in separate places.
	stated := func(v event.Event) bool {
		first, rest, _ := strings.Cut(cause(v).Text, ": ")
		return strings.Contains(finalError, first) && strings.Contains(finalError, rest)
	}

	var failures, skipped []hostrange.Message
	causeOnAnyHost := func(v event.Event) string { return cause(v).Cause() } // without host names and addresses
	for _, similar := range lists.Group(h.events, causeOnAnyHost) {
		if slices.ContainsFunc(similar, stated) {
			continue
		}

		for i, v := range similar {
			switch message := cause(v); {
			case v.Kind == event.HostFailed:
				failures = append(failures, hostrange.About(v.Host, Line(v)))
			case v.Kind == event.StepFailed:
				message.Text = v.Title() + " failed earlier: " + message.Text
				failures = append(failures, message)
			case i == 0 && !stepname.IsBookkeeping(v.Step):
				// One skipped step represents all with this cause. The run may have repaired the cause since.
				message.Text = v.Title() + " was skipped earlier: " + message.Text
				skipped = append(skipped, message)
			}
		}
	}

	h.events = nil
	return lists.Map(hostrange.Merge(append(failures, skipped...)), func(line string) event.Event {
		return event.Event{Kind: event.Note, Message: line}
	})
}
