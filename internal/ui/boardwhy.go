package ui

import (
	"cmp"
	"fmt"

	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/run"
)

// waitsFor is the prefix of a waiting host's message.
const waitsFor = "waiting for "

// waitText describes what a host waits for, and why that is not ready.
func (b *board) waitText(w *run.Wait) string {
	if why := b.rootCause(w); why != "" {
		return DisplaySteps(w.For) + ": " + why
	}
	return DisplaySteps(w.For)
}

// rootCause explains a wait. It follows the chain of waiting hosts to the running step, refused slot or unreachable
// host at its end.
func (b *board) rootCause(w *run.Wait) string {
	known := w.For
	for i := range len(b.hosts) { // a chain cannot be longer than the number of hosts
		if w.Why != "" && i > 0 {
			return fmt.Sprintf("%s is waiting for %s: %s", w.Step.Display(), w.For, w.Why)
		}
		if w.Why != "" {
			return w.Why
		}
		if len(w.Of) == 0 {
			return ""
		}
		if text, ok := b.firstRunning(w.Of, known); ok {
			return text
		}
		h := b.hosts[w.Of[0].Host]
		switch {
		case h == nil:
			return ""
		case h.unreachable != "":
			return fmt.Sprintf("%s is unreachable: %s", h.name, h.unreachable)
		case len(h.running) > 0:
			return stepText(plan.StepID{Host: h.name, Name: h.running[0].name}, h.running[0], known)
		case h.wait == nil:
			return ""
		}
		w = h.wait
	}
	return ""
}

// firstRunning describes the first of the given steps that is running, and reports whether there is one.
func (b *board) firstRunning(of []plan.StepID, known string) (string, bool) {
	for _, id := range of {
		if h := b.hosts[id.Host]; h != nil && h.unreachable == "" {
			if s := h.step(id.Name); s != nil {
				return stepText(id, *s, known), true
			}
		}
	}
	return "", false
}

// stepText describes the progress of a step that others wait for. It omits the step's name if it equals known, which is
// already shown.
func stepText(id plan.StepID, s runningStep, known string) string {
	text := cmp.Or(s.text(), "in progress")
	if id.String() == known {
		return text
	}
	return id.Display() + ": " + text
}
