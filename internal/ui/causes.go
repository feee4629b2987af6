package ui

import (
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// holdTime is how long a cause waits for the end of the run. The user of a longer run needs it earlier.
const holdTime = time.Minute

// heldCauses holds back the reasons why steps failed or were skipped, because the command's final error states them. It
// releases those that the final error lacks.
type heldCauses struct{ events []event.Event }

// filter returns the events to print in place of v.
func (h *heldCauses) filter(v event.Event) (printed []event.Event) {
	switch {
	case v.Kind == event.RunDone:
		printed = h.release(v.Error)
	case v.Kind == event.RunInterrupted, len(h.events) > 0 && v.Time.Sub(h.events[0].Time) > holdTime:
		printed = h.release("")
	}
	if v.Kind == event.StepFailed || v.Kind == event.StepSkipped {
		h.events = append(h.events, v)
		v.Error, v.Message = "", ""
	}
	return append(printed, v)
}

// release returns an event for each different cause that the final error does not contain.
func (h *heldCauses) release(final string) (printed []event.Event) {
	stated := map[string]bool{}
	for _, v := range h.events {
		cause := v.Message
		if v.Kind == event.StepFailed {
			cause = withoutPrefix(v.Error, v.Host+": ")
			v.Kind, v.Message = event.Note, stepname.Display(v.Step)+" failed earlier: "+cause
		}
		if !stated[cause] && !strings.Contains(final, cause) {
			printed = append(printed, v)
		}
		stated[cause] = true
	}
	h.events = nil
	return printed
}
