package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// maxDiagnosisLines limits each list of evidence, symptoms or checks that doctor prints.
const maxDiagnosisLines = 6

// Diagnosis prints the causes, followed by the problems whose cause is unknown, the warnings, the observations, and the
// checks that could not be run.
func Diagnosis(out io.Writer, d doctor.Diagnosis) error {
	const (
		noIndent   = 0
		listIndent = 2
	)
	t := diagnosisText{cluster: d.Cluster}
	switch {
	case d.Healthy && len(d.Unknown) > 0:
		t.line(noIndent, d.Cluster+" appears healthy, but some checks could not be run.")
	case d.Healthy && len(d.Causes)+len(d.Observations)+len(d.Unexplained) == 0:
		t.line(noIndent, d.Cluster+" is healthy, and no risks were found.")
	case d.Healthy:
		t.line(noIndent, d.Cluster+" is healthy.")
	case len(d.Causes) == 0 && d.Status.Verdict() == status.Unknown:
		t.line(noIndent, "The state of "+d.Cluster+" is partly unknown.")
	case len(d.Causes) == 0:
		t.line(noIndent, d.Cluster+" is unhealthy.")
	default:
		t.line(noIndent, d.Cluster+" is unhealthy. Causes, most fundamental first:")
	}

	for i, c := range d.Causes {
		t.line(noIndent, "")
		t.cause(fmt.Sprintf("%d. ", i+1), c)
	}

	t.findings("Problems, cause unknown:", plan.Error, d.Unexplained)
	t.lastErrors(d.LastErrors)
	t.findings("Warnings:", plan.Warning, d.Unexplained)
	if len(d.Observations) > 0 {
		t.heading("Observations (no evidence links them to a problem):")
	}
	for _, c := range d.Observations {
		t.cause(" - ", c)
	}

	if len(d.Unknown) > 0 {
		t.heading("Could not be checked:")
	}
	t.list(listIndent, len(d.Unknown), func(i int) plan.Finding {
		return plan.Finding{Host: d.Unknown[i].Host, Message: titleOf(d.Unknown[i].Name) + ": " + d.Unknown[i].Message}
	})
	if !d.Healthy {
		t.heading("To read a component's log, run \"kubewright logs HOST COMPONENT\". To collect diagnostics for a " +
			"bug report, run \"kubewright support-bundle\".")
	}
	_, err := io.WriteString(out, t.String())
	return err
}

type diagnosisText struct {
	strings.Builder
	cluster string
}

func (t *diagnosisText) line(indent int, text string) {
	pad := strings.Repeat(" ", indent)
	t.WriteString(pad + strings.ReplaceAll(text, "\n", "\n  "+pad) + "\n")
}

func (t *diagnosisText) heading(text string) { t.WriteString("\n" + text + "\n") }

// list writes the first few of n items, each with its host.
func (t *diagnosisText) list(indent, n int, item func(int) plan.Finding) {
	for i := range n {
		if more := n - i; i >= maxDiagnosisLines && more > 1 {
			t.line(indent, fmt.Sprintf("and %d more", more))
			return
		}
		t.line(indent, findingLine(t.cluster, item(i)))
	}
}

// withPeriod ends a sentence, unless it ends with a URL, of which a terminal would take the period as a part.
func withPeriod(sentence string) string {
	if lastWord := sentence[strings.LastIndex(sentence, " ")+1:]; strings.HasPrefix(lastWord, "https://") {
		return sentence
	}
	return sentence + "."
}

func (t *diagnosisText) cause(bullet string, c doctor.Cause) {
	t.line(0, bullet+cmp.Or(c.Title, c.Name))
	t.list(3, len(c.Evidence), func(i int) plan.Finding { return c.Evidence[i] })
	t.line(3, "Fix: "+withPeriod(c.Remedy))
	if len(c.Explains) > 0 {
		t.line(3, "This explains:")
	}
	t.list(5, len(c.Explains), func(i int) plan.Finding { return c.Explains[i] })
}

// findings writes the findings of one severity under a heading.
func (t *diagnosisText) findings(heading string, severity plan.Severity, all []plan.Finding) {
	list := slices.DeleteFunc(slices.Clone(all), func(f plan.Finding) bool { return f.Severity != severity })
	if len(list) > 0 {
		t.heading(heading)
	}
	for _, f := range condense(list) {
		_ = showFinding(t, t.cluster, f) // writing to memory cannot fail
	}
}

// lastErrors writes the quoted errors of each log.
func (t *diagnosisText) lastErrors(logs []doctor.LastErrors) {
	if len(logs) > 0 {
		t.heading("Last errors of the failing components (some may be unrelated):")
	}
	for _, log := range logs {
		t.line(2, log.Host+": "+log.Source)
		for _, text := range log.Errors {
			t.line(4, text)
		}
	}
}
