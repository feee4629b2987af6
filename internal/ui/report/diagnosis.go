package report

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/kubewright/kubewright/internal/inspect/doctor"
)

// These constants limit the number of lines that doctor prints for each likely cause.
const (
	maxEvidence = 6
	maxExplains = 6
)

// Diagnosis prints the likely causes, followed by unexplained problems and checks that could not be run.
func Diagnosis(out io.Writer, d doctor.Diagnosis) error {
	var text strings.Builder
	line := func(indent int, format string, args ...any) {
		s := fmt.Sprintf(format, args...)
		pad := strings.Repeat(" ", indent)
		fmt.Fprintf(&text, "%s%s\n", pad, strings.ReplaceAll(s, "\n", "\n  "+pad))
	}
	switch {
	case d.Healthy && len(d.Causes) == 0 && len(d.Unknown) > 0:
		line(0, "%s appears healthy, but some checks could not be run.", d.Cluster)
	case d.Healthy && len(d.Causes) == 0:
		line(0, "%s is healthy, and no risks were found.", d.Cluster)
	case d.Healthy:
		line(0, "%s is healthy. Risks:", d.Cluster)
	case len(d.Causes) == 0:
		line(0, "%s is unhealthy, and none of the known causes was found.", d.Cluster)
	default:
		line(0, "%s is unhealthy. Likely causes, most fundamental first:", d.Cluster)
	}
	for i, c := range d.Causes {
		line(0, "")
		line(0, "%d. %s", i+1, cmp.Or(c.Title, c.Name))
		for n, e := range c.Evidence {
			if more := len(c.Evidence) - n; n >= maxEvidence && more > 1 {
				line(3, "and %d more", more)
				break
			}
			line(3, "%s: %s", cmp.Or(e.Host, d.Cluster), e.Text)
		}
		line(3, "Fix: %s.", c.Remedy)
		if len(c.Explains) > 0 {
			line(3, "This may explain:")
		}
		for n, f := range c.Explains {
			if more := len(c.Explains) - n; n >= maxExplains && more > 1 {
				line(5, "and %d more", more)
				break
			}
			line(5, "%s: %s", cmp.Or(f.Host, d.Cluster), f.Message)
		}
	}
	if len(d.Unexplained) > 0 && len(d.Causes) > 0 {
		line(0, "")
		line(0, "Other problems, with no known cause:")
	} else if len(d.Unexplained) > 0 {
		line(0, "")
	}
	for _, f := range d.Unexplained {
		_ = showFinding(&text, d.Cluster, f) // writing to memory cannot fail
	}
	if len(d.Unknown) > 0 {
		line(0, "")
		line(0, "Could not be checked:")
	}
	for n, u := range d.Unknown {
		if more := len(d.Unknown) - n; n >= maxEvidence && more > 1 {
			line(2, "and %d more", more)
			break
		}
		line(2, "%s: %s: %s", cmp.Or(u.Host, d.Cluster), titleOf(u.Name), u.Message)
	}
	if !d.Healthy {
		line(0, "")
		line(0, "To read a component's log, run \"kubewright logs HOST COMPONENT\". To collect diagnostics for a "+
			"bug report, run \"kubewright support-bundle\".")
	}
	_, err := io.WriteString(out, text.String())
	return err
}
