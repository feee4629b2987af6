package report

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// Drain prints the planned changes to a node and its Pods, without duplicates.
func Drain(out io.Writer, node string, p *plan.Plan) error {
	var lines []string
	for _, s := range p.Steps {
		for _, r := range s.Changes {
			for _, change := range r.Changes {
				if line := change.String(); !slices.Contains(lines, line) {
					lines = append(lines, line)
				}
			}
		}
	}

	text := node + "\n"
	for _, line := range lines {
		text += "  " + line + "\n"
	}
	_, err := io.WriteString(out, text)
	return err
}

// Nodes prints a table of nodes.
func Nodes(out io.Writer, nodes []kubenode.NodeFound) error {
	t := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "NAME\tROLES\tREADY\tCORDONED\tVERSION\tADDRESS")
	for _, n := range nodes {
		address := ""
		if len(n.Addresses) > 0 {
			address = n.Addresses[0]
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", n.Name, orDash(strings.Join(n.Roles, ",")), resource.YesNo(n.Ready),
			resource.YesNo(n.Cordoned), orDash(n.Kubelet), orDash(address))
	}
	return t.Flush()
}
