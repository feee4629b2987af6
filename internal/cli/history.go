package cli

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newHistory(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, onlyControlPlanes: true}
	var revision, against int
	c := &cobra.Command{
		Use:   "history [FILE]",
		Short: "List and compare the applied cluster files",
		Long: `Lists the last 100 revisions of the cluster, oldest first: who applied each, when, with which Kubewright,
and the result. Every apply or restore that changes something adds a revision. The control plane nodes in the cluster
file (default cluster.yaml) store them.

With --revision, it shows what that revision changed in the cluster file. Secrets and chart values are hidden. To get
the whole file, run "kubewright recover-config --revision N".`,
		Example: "  kubewright history\n  kubewright history --revision 7\n" +
			"  kubewright history prod.yaml --revision 7 --against 3 --output json",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkRevisionFlags(c, "revision", "against"); err != nil {
				return err
			}
			if against != 0 && revision == 0 {
				return cmdline.Usagef("--against requires --revision")
			}

			session, err := f.openFile(c, args, "read the history of")
			if err != nil {
				return err
			}
			defer session.Close()

			history, err := readHistory(c, session)
			if err != nil {
				return err
			}
			if revision == 0 { // without --revision, list all
				session.Close() // end the progress display before printing
				list := history.List()
				return f.printSuccess(c, list, func(out io.Writer) error { return report.History(out, list) })
			}

			diff, err := history.Compare(c.Context(), revision, against)
			if err != nil {
				return err
			}
			session.Close() // end the progress display before printing
			return f.printSuccess(c, diff, func(out io.Writer) error { return report.Comparison(out, diff) })
		},
	}

	c.Flags().IntVar(&revision, "revision", 0, "show the changes of this revision")
	c.Flags().IntVar(&against, "against", 0, "revision to compare with (default: the previous one)")
	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	return addWithWarnings(c)
}

// checkRevisionFlags returns a usage error if one of the flags is set to a number that no revision can have.
func checkRevisionFlags(c *cobra.Command, names ...string) error {
	for _, name := range names {
		if n, _ := c.Flags().GetInt(name); c.Flags().Changed(name) && n < 1 {
			return cmdline.Usagef("--%s %d: revisions start at 1; \"kubewright history\" lists them", name, n)
		}
	}
	return nil
}

// readHistory reads the history, and warns if it may be incomplete.
func readHistory(c *cobra.Command, session *clusterSession) (operation.History, error) {
	h, err := operation.ReadHistory(c.Context(), session.Session)
	session.view.Pause()
	defer session.view.Resume()
	for _, host := range h.Unreachable {
		warningsOf(c).warn(host + " is unreachable, and may have newer revisions")
	}
	return h, err
}
