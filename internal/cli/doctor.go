package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/converge"
)

func newDoctor(components Components) *cobra.Command {
	f := &clusterFlags{components: components, bundleOptional: true}
	c := &cobra.Command{
		Use:   "doctor [FILE]",
		Short: "Find out why a cluster is unhealthy",
		Long: `Gathers what "kubewright status" and "kubewright check" look at, what differs from the cluster file, and
what the kernels of hosts complained of, and names the likely causes, the most fundamental first, each with its
evidence, what it may explain, and how to fix it. It knows these: unreachable hosts, full or read-only disks, out of
memory (OOM), clock skew, duplicate IP addresses, MTU mismatch, full conntrack and neighbour tables, disks too slow
for etcd, expired or invalid certificates, swap, ports in use, missing kernel modules, missing images, dead name
servers, what keeps Pods from other nodes, from Services and from DNS, and configuration drift.

It takes no locks and changes no configuration, and measures what "kubewright check" measures.

Exits with 0 if the cluster is healthy, and with 1 if it is not.

With --output json it prints one object: cluster, time, well, causes (name, title, hosts, evidence, remedy, explains),
unexplained, drift, kernel, and under status and checks all that those commands print.`,
		Example: "  kubewright doctor\n  kubewright doctor prod.yaml --output json | jq .causes",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			in, err := readInput(c, args, false)
			if err != nil {
				return err
			}
			w, err := f.open(c, in, "doctor")
			if err != nil {
				return err
			}
			defer w.Close()
			d, err := w.Diagnose(c.Context(), w.noBundle)
			if err != nil {
				return err
			}
			w.Close()
			return f.answer(c, d, d.Healthy, func(out io.Writer) error { return showDiagnosis(out, d) })
		},
	}
	f.add(c, "o")
	return c
}

// Of each cause, so much is shown.
const (
	maxEvidence = 6
	maxExplains = 6
)

// showDiagnosis are the causes, and what none of them explains.
func showDiagnosis(out io.Writer, d converge.Diagnosis) error {
	var text strings.Builder
	line := func(indent int, format string, args ...any) {
		s := fmt.Sprintf(format, args...)
		pad := strings.Repeat(" ", indent)
		fmt.Fprintf(&text, "%s%s\n", pad, strings.ReplaceAll(s, "\n", "\n  "+pad))
	}
	switch {
	case d.Healthy && len(d.Causes) == 0 && len(d.Unknown) > 0:
		line(0, "%s is healthy as far as is known: not everything could be checked.", d.Cluster)
	case d.Healthy && len(d.Causes) == 0:
		line(0, "%s is healthy, and no risks were found.", d.Cluster)
	case d.Healthy:
		line(0, "%s is healthy. Risks:", d.Cluster)
	case len(d.Causes) == 0:
		line(0, "%s is unhealthy, and none of the known causes was found.", d.Cluster)
	default:
		line(0, "%s is unhealthy. Likely causes, the most fundamental first:", d.Cluster)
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
			line(3, "It may explain:")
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
		line(0, "Not explained by these:")
	} else if len(d.Unexplained) > 0 {
		line(0, "")
	}
	for _, f := range d.Unexplained {
		_ = showFinding(&text, d.Cluster, f) // into memory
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
		line(0, "\"kubewright logs HOST COMPONENT\" shows the log of a component, "+
			"\"kubewright support-bundle\" puts everything into one file for others.")
	}
	_, err := io.WriteString(out, text.String())
	return err
}
