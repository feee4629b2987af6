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

// shortened returns the rows to print, and a line that counts the others, if any. Of a long table, it returns only rows
// that need attention, unhealthy rows first, or else the first few.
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
	for _, severity := range []plan.Severity{plan.SeverityError, plan.SeverityWarning} {
		list, counts := examples(slices.DeleteFunc(slices.Clone(findings),
			func(f plan.Finding) bool { return f.Severity != severity }))
		shown := min(len(list), maxFindings)
		omitted := 0
		all = append(all, list[:shown]...)
		for _, n := range counts[shown:] {
			omitted += n
		}
		if omitted > 0 {
			all = append(all, plan.Finding{Severity: severity, Message: fmt.Sprintf("%d more; %s", omitted, seeJSON)})
		}
	}
	return all
}

// examples keeps only the first few of many similar findings, and names the hosts of the others in the last one. It
// also returns how many findings each result stands for.
func examples(findings []plan.Finding) (list []plan.Finding, counts []int) {
	// Findings are similar if they differ only in the host and in words with digits, such as addresses and Pod names.
	wordWithDigit := regexp.MustCompile(`[\w.:-]*\d[\w.:-]*`)
	keys := make([]string, len(findings))
	hosts := map[string][]string{}
	for i, f := range findings {
		if f.Host != "" {
			keys[i] = "host: " + wordWithDigit.ReplaceAllString(strings.ReplaceAll(f.Message, f.Host, "0"), "")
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
			f.Remedy = strings.TrimPrefix(fmt.Sprintf("%s\n%d more like this, on %s; %s", f.Remedy, len(others),
				words.Join(slices.Compact(slices.Clone(others)), similarExamples), seeJSON), "\n")
			list = append(list, f)
			counts = append(counts, 1+len(others))
		}
	}
	return list, counts
}
