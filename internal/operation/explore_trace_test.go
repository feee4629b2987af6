package operation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// A trace lists an operator's commands, and the events that show the order of their work. A nil trace records nothing.
type trace struct {
	lines []string
	// commandStart is the time of the latest heading.
	commandStart time.Time
	// firstSimultaneous is the index of the first line that has the time of the latest event.
	firstSimultaneous int
	latest            time.Time
}

func (t *trace) addHeading(text string) {
	if t == nil {
		return
	}
	t.lines = append(t.lines, text)
	t.commandStart = time.Now()
	t.latest = time.Time{}
}

func (t *trace) addResult(err error) {
	if err != nil {
		t.addHeading("exit 1\n")
	} else {
		t.addHeading("exit 0\n")
	}
}

// addEvent sorts simultaneous events, because their order depends on Go's scheduler.
func (t *trace) addEvent(v event.Event) {
	var text string
	switch v.Kind {
	case event.StepStarted:
		text = v.Step
	case event.StepFailed:
		text = v.Step + " FAILS: " + v.Error
	case event.Note, event.Warning:
		text = fmt.Sprintf("%s: %s", v.Kind, v.Message)
	}
	if t == nil || text == "" || v.Planned {
		return
	}

	now := time.Now()
	if !now.Equal(t.latest) {
		t.latest = now
		t.firstSimultaneous = len(t.lines)
	}

	firstLine, _, _ := strings.Cut(text, "\n")
	t.lines = append(t.lines, fmt.Sprintf("%7.1fs  %-4s %s", now.Sub(t.commandStart).Seconds(), v.Host, firstLine))
	slices.Sort(t.lines[t.firstSimultaneous:])
}

func (t *trace) String() string { return strings.Join(t.lines, "\n") }
