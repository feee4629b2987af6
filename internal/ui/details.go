package ui

import (
	"cmp"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// stallTime is how long the summary of a wait must stay the same before its causes are logged. It exceeds the time in
// which a healthy rollout replaces a Pod.
const stallTime = 30 * time.Second

// heldDetails holds back the messages of failing probes until a wait lasts. "Connection refused" is normal while a
// service starts.
type heldDetails struct {
	waits []heldWait
}

// heldWait is a waiting step. The event has its latest details, and the time at which it was last reported.
type heldWait struct {
	event.Event
	reported  string // the summary or message that was shown last
	explained bool   // whether the message behind a summary was shown
}

// filter returns the event to show in place of v, if any. While a step waits for a probe, which v.Awaited names, it
// holds back the probe's messages: an error such as "connection refused" is normal while a service starts. The method
// due returns the latest message if the wait lasts.
func (h *heldDetails) filter(v event.Event) (_ event.Event, shown bool) {
	i := slices.IndexFunc(h.waits, func(w heldWait) bool { return stepOf(w.Event) == stepOf(v) })
	wasWaiting := i >= 0
	switch {
	case v.Awaited != "" && wasWaiting: // the wait continues: only remember its latest details
		h.waits[i].Awaited = v.Awaited
		h.waits[i].Message = v.Message
		h.waits[i].Summary = v.Summary
		return v, false
	case v.Awaited != "": // a wait begins: show it without details
		h.waits = append(h.waits, heldWait{Event: v})
		v.Message = ""
	case wasWaiting && v.Resource == "": // the wait has ended; an event about a resource is part of a repair within it
		h.waits = slices.Delete(h.waits, i, i+1)
	}
	return v, true
}

// due returns the details to show now: for each step, at most one in every longWait, and only if they have changed. A
// message that has a summary is shown in full only once, when the wait stalls.
func (h *heldDetails) due(now time.Time) (events []event.Event) {
	for i := range h.waits {
		w := &h.waits[i]
		v := w.Event
		short := cmp.Or(w.Summary, w.Message)
		silence := now.Sub(w.Time)
		switch {
		case short != w.reported && silence >= longWait:
			v.Message = short
			w.reported = short
		case w.Summary != "" && !w.explained && silence >= stallTime:
			w.explained = true
		default:
			continue
		}
		w.Time = now
		events = append(events, v)
	}
	return events
}

// waitingText describes an event of the kind StepWaiting.
func waitingText(v event.Event) string {
	if v.Message == "" {
		return waitsFor + v.Awaited
	}
	return "waiting: " + v.Message
}
