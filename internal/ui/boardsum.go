package ui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/stepname"
)

// summaryRows returns rows that count the hosts in each state, for a run with too many hosts to list. The argument room
// is the number of free screen rows. The reasons why hosts are waiting take at most a quarter of the rows that the
// other counts leave.
func (b *board) summaryRows(now time.Time, width, room int) []Row {
	byState := map[hostState][]*boardHost{}
	for _, name := range b.names {
		h := b.hosts[name]
		state := b.state(h, now)
		byState[state] = append(byState[state], h)
	}

	format := "  %-13s %5s  %s"
	if width < veryNarrow {
		format = "%-13s %4s %s"
	}
	labelWidth := len(fmt.Sprintf(format, "", "", ""))
	var rows []Row
	const (
		red   = true
		plain = false
	)
	const noText = ""
	add := func(label string, n int, text string, isRed bool) {
		number := ""
		if label != "" { // a row without a label continues the previous row
			number = fmt.Sprint(n)
		}
		line := strings.TrimRight(fmt.Sprintf(format, label, number, text), " ")
		rows = append(rows, Row{Text: Cut(line, width), Red: isRed})
	}

	if n := len(byState[failing]); n > 0 {
		add("FAILED", n, names(byState[failing]), red)
	} else if b.round > 0 {
		add("failed", 0, noText, plain)
	}

	anyUnreachable := len(byState[unreachable]) > 0
	add("no access", len(byState[unreachable]), names(byState[unreachable]), anyUnreachable)
	if n := len(byState[leftOut]); n > 0 {
		add("skipped", n, byState[leftOut][0].skipped, plain)
	}
	if b.round == 0 { // no plan runs yet
		add("answered", len(byState[unused]), noText, plain)
		add("connecting", len(byState[connecting]), noText, plain)
		return rows
	}

	idle := ""
	if n := len(byState[unused]); n > 0 {
		idle = fmt.Sprintf("%d more had nothing to do", n)
	}
	add("done", len(byState[finished]), idle, plain)
	add("running", len(byState[working])+len(byState[connecting]),
		tally(slices.Concat(byState[working], byState[connecting])), plain)
	const shownWaits = 4 // At most this many rows describe what hosts are waiting for.
	label := "waiting"
	waitRows := max(1, min(shownWaits, (room-len(rows))/4))
	for _, text := range b.waitTexts(byState[waiting], width-labelWidth, waitRows) {
		add(label, len(byState[waiting]), text, plain)
		label = ""
	}
	return rows
}

// names joins host names with commas. The caller truncates the line.
func names(hosts []*boardHost) string {
	list := lists.Map(hosts, func(h *boardHost) string { return h.name })
	return strings.Join(list, ", ")
}

// tally counts hosts by their longest-running step, most frequent first: "kubelet 12, etcd 3".
func tally(hosts []*boardHost) string {
	hostCounts := map[string]int{}
	for _, h := range hosts {
		switch {
		case len(h.running) > 0:
			hostCounts[stepname.Display(h.running[0].name)]++
		case h.connecting != "":
			hostCounts["connecting"]++
		default: // the host is between two steps
			hostCounts[h.last]++
		}
	}

	var list []string
	for _, name := range slices.SortedFunc(maps.Keys(hostCounts),
		func(a, b string) int { return cmp.Or(cmp.Compare(hostCounts[b], hostCounts[a]), cmp.Compare(a, b)) }) {
		list = append(list, fmt.Sprintf("%s %d", name, hostCounts[name]))
	}
	return strings.Join(list, ", ")
}

// waitGroup counts the hosts that wait for the same thing.
type waitGroup struct {
	n    int
	text string
}

// waitTexts describes what hosts wait for and why, in at least one and at most room rows. Each text follows the label
// "waiting", and reads "for REASON" or, if the reasons differ, "3 for REASON" with the number of hosts.
func (b *board) waitTexts(hosts []*boardHost, width, room int) []string {
	if len(hosts) == 0 {
		return []string{""}
	}
	if b.interrupted {
		return []string{"not started; run the command again to continue"}
	}

	groups := b.waitGroups(hosts)
	if len(groups) == 1 {
		return Fold("for "+groups[0].text, width, room)
	}
	shown := groups
	omittedHosts := 0
	if len(groups) > room {
		shown = groups[:room-1] // the last row counts the omitted groups
		for _, g := range groups[room-1:] {
			omittedHosts += g.n
		}
	}

	var texts []string
	rowsPerGroup := max(1, room/len(groups))
	for _, g := range shown {
		texts = append(texts, Fold(fmt.Sprintf("%d for %s", g.n, g.text), width, rowsPerGroup)...)
	}

	if omittedHosts > 0 {
		noun := "other condition"
		if len(shown) == 0 {
			noun = "condition"
		}
		texts = append(texts, fmt.Sprintf("%d for %s", omittedHosts, words.Count(len(groups)-len(shown), noun)))
	}
	return texts
}

// waitGroups groups hosts by what they wait for, largest group first.
func (b *board) waitGroups(hosts []*boardHost) []*waitGroup {
	type key struct{ what, why string }
	of := map[key]*waitGroup{}
	for _, h := range hosts {
		k := key{h.wait.For, h.wait.Why}
		if of[k] == nil {
			of[k] = &waitGroup{text: b.waitText(h.wait)}
		}
		of[k].n++
	}
	return slices.SortedFunc(maps.Values(of),
		func(x, y *waitGroup) int { return cmp.Or(cmp.Compare(y.n, x.n), cmp.Compare(x.text, y.text)) })
}

// notableHosts returns at most room rows for the most relevant hosts: failed and unreachable ones first, then those
// that have been busy longest. A last row counts the hosts that do not fit.
func (b *board) notableHosts(now time.Time, width, room int) []Row {
	var broken, busy []*boardHost
	for _, name := range b.names {
		h := b.hosts[name]
		switch b.state(h, now) {
		case failing, unreachable:
			broken = append(broken, h)
		case working, connecting:
			if len(h.running) > 0 || h.connecting != "" { // omit a host that is between two steps
				busy = append(busy, h)
			}
		}
	}

	busySince := func(h *boardHost) time.Time {
		if len(h.running) > 0 {
			return h.running[0].since
		}
		return h.since
	}
	slices.SortStableFunc(broken, // failing sorts before unreachable
		func(x, y *boardHost) int { return cmp.Compare(b.state(x, now), b.state(y, now)) })
	slices.SortStableFunc(busy, func(x, y *boardHost) int { return busySince(x).Compare(busySince(y)) })

	// Broken hosts get two thirds of the rows, or more if the busy hosts do not need the rest.
	shownBroken := min(len(broken), max(room-len(busy), room*2/3))
	lines := lists.Map(broken[:shownBroken], func(h *boardHost) hostLine { return b.line(h, now) })
	omittedBroken := len(broken) - shownBroken
	shownBusy := room - shownBroken
	if shownBusy < len(busy) || omittedBroken > 0 {
		shownBusy-- // reserve a row for the number of omitted hosts
	}
	shownBusy = max(0, min(shownBusy, len(busy)))
	for _, h := range busy[:shownBusy] {
		lines = append(lines, b.line(h, now))
	}

	rows := b.layOut(lines, width)
	var omissions []string
	if omittedBroken > 0 {
		omissions = append(omissions, fmt.Sprintf("%d more failed or without access", omittedBroken))
	}
	if n := len(busy) - shownBusy; n > 0 {
		omissions = append(omissions, fmt.Sprintf("%d more running", n))
	}
	if len(omissions) > 0 {
		rows = append(rows, Row{Text: Cut("  and "+strings.Join(omissions, ", "), width)})
	}
	return rows[:min(len(rows), room)]
}
