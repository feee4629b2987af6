package report

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

const (
	// maxTableRows is the number of rows up to which a table of status is printed in full.
	maxTableRows = 50
	// Of more than maxSimilar similar findings, similarExamples are printed.
	maxSimilar, similarExamples = 10, 3
	// maxFindings is the number of findings that are printed for each severity.
	maxFindings = 50

	seeJSON = "--output json lists them all"
)

// shortened returns at most maxTableRows rows to print, and a line that counts the omitted rows, if any. Of a longer
// table, it returns the unhealthy rows, then the other rows that need attention, and then a few healthy rows.
func (t statusTable) shortened() (rows []statusRow, omitted string) {
	if len(t.rows) <= maxTableRows {
		return t.rows, ""
	}

	var unhealthy, notable, healthy []statusRow
	for _, r := range t.rows {
		switch {
		case r.state == status.Unhealthy:
			unhealthy = append(unhealthy, r)
		case r.state != status.Healthy || r.cordoned:
			notable = append(notable, r)
		default:
			healthy = append(healthy, r)
		}
	}

	rows = slices.Concat(unhealthy, notable, healthy[:min(len(healthy), similarExamples)])
	rows = rows[:min(len(rows), maxTableRows)]
	omittedRows := len(t.rows) - len(rows)
	if omittedRows == 0 {
		return rows, ""
	}
	if omittedRows <= len(healthy) {
		return rows, fmt.Sprintf("and %d more that are healthy; %s", omittedRows, seeJSON)
	}
	return rows, fmt.Sprintf("and %d more, of which %d are unhealthy; %s", omittedRows,
		max(0, len(unhealthy)-len(rows)), seeJSON)
}

// condense returns the findings to print, errors first. A fault on a thousand nodes gives a few examples and a count,
// so that it does not bury other findings.
func condense(findings []plan.Finding) []plan.Finding {
	var all []plan.Finding
	for _, severity := range []plan.Severity{plan.Error, plan.Warning} {
		withSeverity := slices.DeleteFunc(slices.Clone(findings),
			func(f plan.Finding) bool { return f.Severity != severity })
		list, counts := examples(withSeverity) // counts[i] is the number of findings that list[i] represents
		shown := min(len(list), maxFindings)
		all = append(all, list[:shown]...)

		omitted := 0
		for _, n := range counts[shown:] {
			omitted += n
		}
		if omitted > 0 {
			all = append(all, plan.Finding{Severity: severity, Message: fmt.Sprintf("%d more; %s", omitted, seeJSON)})
		}
	}
	return all
}

// examples shortens each large group of similar findings to its first few, and names the hosts of the dropped findings
// in the remedy of the last one that it keeps. counts[i] is the number of findings that list[i] represents.
func examples(findings []plan.Finding) (list []plan.Finding, counts []int) {
	// Findings are similar if they differ only in the host and in words with digits, such as addresses and Pod names.
	wordWithDigit := regexp.MustCompile(`[\w.:-]*\d[\w.:-]*`)
	keys := make([]string, len(findings)) // equal for similar findings; a finding without a host has no key
	hosts := map[string][]string{}        // by key
	for i, f := range findings {
		if f.Host != "" {
			// Replace the host's name with a digit, so that the words that contain the name are removed too.
			message := strings.ReplaceAll(f.Message, f.Host, "0")
			keys[i] = "host: " + wordWithDigit.ReplaceAllString(message, "")
			hosts[keys[i]] = append(hosts[keys[i]], f.Host)
		}
	}

	// Keep all findings of a small group. Of a large group, keep the first few, and drop the others.
	occurrences := map[string]int{}
	for i, f := range findings {
		occurrences[keys[i]]++
		switch similar := hosts[keys[i]]; {
		case len(similar) <= maxSimilar || occurrences[keys[i]] < similarExamples:
			list = append(list, f)
			counts = append(counts, 1)
		case occurrences[keys[i]] == similarExamples: // the last example also represents the dropped findings
			others := similar[similarExamples:]
			otherHosts := words.Join(slices.Compact(slices.Clone(others)), similarExamples)
			remedy := fmt.Sprintf("%s\n%d more like this, on %s; %s", f.Remedy, len(others), otherHosts, seeJSON)
			f.Remedy = strings.TrimPrefix(remedy, "\n") // the finding may have had no remedy
			list = append(list, f)
			counts = append(counts, 1+len(others))
		}
	}
	return list, counts
}
