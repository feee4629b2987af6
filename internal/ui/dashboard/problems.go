package dashboard

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// A cause shows its first shownFindings findings, and up to maxFindings on request. Each host lists its own, too.
const shownFindings, maxFindings = 2, 50

type problemsView struct {
	Section section
	Causes  []cause
}

// cause holds the findings that have the same reason.
type cause struct {
	Tone         tone
	Title, Hosts string
	Shown, More  []finding
	Omitted      int
}

type finding struct {
	Tone                  tone
	Host, Message, Remedy string
}

func findingOf(f plan.Finding) finding {
	return finding{Tone: findingTone(f), Host: f.Host, Message: f.Message, Remedy: f.Remedy}
}

// problemsOf groups the findings, and keeps the order of the status, in which causes precede their effects.
func problemsOf(reading overview.Reading[overview.Status], now time.Time) problemsView {
	type key struct {
		severity      plan.Severity
		reason, cause condition.Reason
	}
	keyOf := func(f plan.Finding) key { return key{f.Severity, f.Reason, f.Cause} }
	return problemsView{Section: liveSection(reading.Freshness, now),
		Causes: lists.Map(lists.Group(reading.Value.Findings, keyOf), causeOf)}
}

func causeOf(group []plan.Finding) cause {
	first := group[0]
	c := cause{Tone: findingTone(first), Title: cmp.Or(reasonTitle(first.Reason), "Other")}
	if first.Cause != "" && first.Cause != first.Reason {
		c.Title += " · " + reasonTitle(first.Cause)
	}

	hosts := lists.Map(group, func(f plan.Finding) string { return f.Host })
	hosts = slices.Compact(slices.DeleteFunc(hosts, func(host string) bool { return host == "" }))
	if len(hosts) > 1 {
		c.Hosts = report.HostList(hosts)
	}

	kept := lists.Map(group[:min(len(group), maxFindings)], findingOf)
	shown := min(len(kept), shownFindings)
	c.Shown = withoutRepeatedRemedies(kept[:shown])
	c.More = withoutRepeatedRemedies(kept[shown:])
	c.Omitted = len(group) - len(kept)
	return c
}

// withoutRepeatedRemedies leaves a remedy only on the last of consecutive findings that share it.
func withoutRepeatedRemedies(list []finding) []finding {
	for i := 1; i < len(list); i++ {
		if list[i-1].Remedy == list[i].Remedy {
			list[i-1].Remedy = ""
		}
	}
	return list
}

// wordStart matches the first two letters of a word within a name, after the character that precedes them.
var wordStart = regexp.MustCompile(`([a-z])([A-Z][A-Z])|(.)([A-Z][a-z])`)

// reasonTitle returns a reason in words: "Host unreachable" for HostUnreachable, and "VIP unassigned".
func reasonTitle(reason condition.Reason) string {
	parts := strings.Fields(wordStart.ReplaceAllString(string(reason), "$1$3 $2$4"))
	for i, word := range parts {
		isAcronym := !strings.ContainsFunc(word, unicode.IsLower)
		if i > 0 && !isAcronym && !strings.HasPrefix(word, "Pod") {
			parts[i] = strings.ToLower(word)
		}
	}
	return strings.Join(parts, " ")
}

// remedyPiece is prose, followed by a command that users can copy. Either may be empty.
type remedyPiece struct{ Text, Command string }

// quotedCommand matches a command in a remedy.
var quotedCommand = regexp.MustCompile(`"((?:kubewright|kubectl|journalctl|systemctl|crictl) [^"\n]+)"`)

// splitRemedy separates the commands in a remedy from its prose. A command is either quoted, or fills the lines after a
// colon.
func splitRemedy(text string) (pieces []remedyPiece) {
	prose, block, hasBlock := strings.Cut(text, ":\n")
	end := 0
	for _, match := range quotedCommand.FindAllStringSubmatchIndex(prose, -1) {
		pieces = append(pieces, remedyPiece{Text: prose[end:match[0]], Command: prose[match[2]:match[3]]})
		end = match[1]
	}
	if hasBlock {
		return append(pieces, remedyPiece{Text: prose[end:] + ":\n", Command: block})
	}
	return append(pieces, remedyPiece{Text: prose[end:]})
}
