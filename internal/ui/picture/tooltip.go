package picture

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/ui"
)

// connecting is the step name that a timeline gives to a connection attempt.
const connecting = "connecting"

// tooltip returns the multi-line description shown when the pointer is over a bar in the timeline chart.
func tooltip(s *journal.Span) string {
	var lines []string
	addLine := func(format string, a ...any) { lines = append(lines, fmt.Sprintf(format, a...)) }
	if s.Host == "" {
		addLine("%s", stepname.Display(s.Step))
	} else {
		addLine("%s", s.About.Title(s.Host, s.Step))
	}
	addLine("%s", span(s.Begin, s.Elapsed))

	if s.Critical > 0 {
		addLine("on the critical path, position %d", s.Critical)
	}
	if s.After != "" {
		addLine("after %s", s.After)
	}
	if s.SlotWait > 0 {
		addLine("waited for a disruption slot: %s", ui.Seconds(s.SlotWait))
	}

	switch s.State {
	case journal.Failed:
		addLine("FAILED: %s", s.Error)
	case journal.Unfinished:
		addLine("its end was not recorded")
	}

	for _, m := range lastOf(s.Retries) {
		addLine("retried at %s: %s", ui.Seconds(m.At), m.Text)
	}

	slowest := slices.SortedStableFunc(slices.Values(s.Resources), byElapsed)
	for i, r := range slowest {
		if i == maxResources { // sum up the remaining resources in one line
			var rest time.Duration
			for _, r := range slowest[i:] {
				rest += r.Elapsed
			}
			addLine("%s  %d more", ui.Seconds(rest), len(slowest)-i)
			break
		}
		addLine("%s  %s", ui.Seconds(r.Elapsed), kinds.DisplayKey(r.Resource))
	}

	if w := waited(s); w > 0 {
		addLine("%s  waiting:", ui.Seconds(w))
	}
	for _, w := range lastOf(s.Waits) {
		addLine("  at %s, %s: %s", ui.Seconds(w.Begin), ui.Seconds(w.Elapsed), w.Why)
	}

	for _, m := range lastOf(s.Said) { // progress messages
		addLine("at %s: %s", ui.Seconds(m.At), m.Text)
	}
	return strings.Join(lines, "\n")
}

// hostTooltip returns the multi-line description shown when the pointer is over a host.
func hostTooltip(h *journal.HostTimeline) string {
	lines := []string{h.Name}
	var slowest *journal.Span
	for _, s := range h.Steps {
		if slowest == nil || s.Elapsed > slowest.Elapsed {
			slowest = s
		}
	}

	if slowest != nil {
		lines = append(lines, fmt.Sprintf("%s, the last ended at %s", words.Count(len(h.Steps), "step"),
			ui.Seconds(ended(h))))
		lines = append(lines, fmt.Sprintf("longest step: %s, %s", stepname.Display(slowest.Step),
			ui.Seconds(slowest.Elapsed)))
	}
	if len(h.Skipped) > 0 {
		lines = append(lines, words.Count(len(h.Skipped), "step")+" skipped")
	}

	for _, s := range slices.Concat(h.Connecting, h.Steps) {
		if s.State == journal.Failed {
			lines = append(lines, stepname.Display(s.Step)+": FAILED: "+s.Error)
		}
	}
	return strings.Join(lines, "\n")
}

// waitedFor describes why a host was idle.
func waitedFor(i journal.Idle) string {
	switch {
	case i.Next.After == "" || i.Next.SlotWait >= i.Elapsed:
		return "waited for a disruption slot"
	case i.Next.SlotWait > 0:
		return "waited for " + i.Next.After + ", then for a disruption slot"
	}
	return "waited for " + i.Next.After
}

// span formats a duration with its start and end.
func span(begin, elapsed time.Duration) string {
	return fmt.Sprintf("%s, from %s to %s", ui.Seconds(elapsed), ui.Seconds(begin), ui.Seconds(begin+elapsed))
}

// maxReason is the maximum number of characters of an error that the timeline chart shows.
const maxReason = 50

// reason returns an error message without its host name prefix.
func reason(host, err string) string { return strings.TrimPrefix(err, host+": ") }

func lastOf[T any](all []T) []T { return all[max(0, len(all)-maxSaid):] }
