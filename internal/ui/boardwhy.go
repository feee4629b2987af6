package ui

import (
	"cmp"
	"fmt"

	"github.com/kubewright/kubewright/internal/base/hostrange"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// waitsFor is the prefix of a waiting host's message.
const waitsFor = "waiting for "

// waitText describes what a host is waiting for, followed by the cause of the delay if it is known.
func (b *board) waitText(w *run.Wait) string {
	if why := b.rootCause(w); why != "" {
		return w.For + ": " + why
	}
	return w.For
}

// rootCause explains why a host is waiting. It follows the chain of hosts that wait for each other until it finds a
// running step, an unreachable host, or a step that may not disrupt its host yet. It returns "" if the cause is
// unknown.
func (b *board) rootCause(wait *run.Wait) string {
	// The caller already shows the name of the awaited prerequisite, so the result does not repeat it.
	awaited := wait.For
	for i := range len(b.hosts) { // A chain of waiting hosts cannot be longer than the number of hosts.
		if wait.Why != "" && i > 0 { // the reason belongs to another step in the chain, so name it
			step := wait.About.Phrase(wait.Step.Host, wait.Step.Name)
			return fmt.Sprintf("%s is waiting for %s: %s", step, wait.For, wait.Why)
		}
		if wait.Why != "" {
			return wait.Why
		}
		if len(wait.Of) == 0 { // the step depends on no unfinished step
			return ""
		}
		if text, ok := b.firstRunning(wait.Of, awaited); ok {
			return text
		}

		// None of the awaited steps is running. Find out what holds up the host of the first one.
		h := b.hosts[wait.Of[0].Host]
		switch {
		case h == nil:
			return ""
		case h.unreachable != "":
			return hostrange.About(h.name, h.unreachable).Text
		case len(h.running) > 0:
			return stepText(h.running[0], awaited)
		case h.wait == nil:
			return ""
		}
		wait = h.wait
	}
	return ""
}

// firstRunning describes the first of the given steps that is running, and reports whether there is one.
func (b *board) firstRunning(of []plan.StepID, known string) (string, bool) {
	for _, id := range of {
		if h := b.hosts[id.Host]; h != nil && h.unreachable == "" {
			if s := h.step(id.Name); s != nil {
				return stepText(*s, known), true
			}
		}
	}
	return "", false
}

// stepText describes the progress of a step that other steps wait for. It omits the step's name if the caller already
// shows that name.
func stepText(s runningStep, known string) string {
	text := cmp.Or(s.text(), "in progress")
	if s.phrase == known {
		return text
	}
	return s.phrase + ": " + text
}
