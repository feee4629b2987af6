package cli

import (
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newHistory(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, onlyControlPlanes: true}
	var revision, against int
	var kinds []string
	var since time.Duration
	c := &cobra.Command{
		Use:   "history [FILE]",
		Short: "Show who changed the cluster, and compare revisions",
		Long: `Lists who did what to the cluster, oldest first, with the result. The control plane nodes in the cluster
file (default cluster.yaml) store the last 100 revisions, and the last 1,000 entries of each other kind:

  revision            an apply, rollback or restore that changed something
  reboot              node reboot, with its command
  exec                exec, with its command
  recovery            restore, etcd recover and backup recover
  credential-issued   a kubeconfig or a join token
  credential-revoked  a revoked kubeconfig
  maintenance         drain, cordon, uncordon, load-image, reset and adopt

Only revisions have a number, and only they can be rolled back to.

With --revision, it shows what that revision changed in the cluster file. Secrets and chart values are hidden. To get
the whole file, run "kubewright recover-config --revision N".`,
		Example: "  kubewright history\n  kubewright history --since 7d --kind exec,reboot\n" +
			"  kubewright history --revision 7\n" +
			"  kubewright history prod.yaml --revision 7 --against 3 --output json",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkRevisionFlags(c, "revision", "against"); err != nil {
				return err
			}
			if against != 0 && revision == 0 {
				return cmdline.Usagef("--against requires --revision")
			}
			filter, err := entryFilter(kinds, since)
			if err != nil {
				return err
			}

			session, err := f.openFile(c, args, "read the history of")
			if err != nil {
				return err
			}
			defer session.Close()

			stored, err := readHistory(c, session)
			if err != nil {
				return err
			}
			if revision == 0 { // without --revision, list all
				session.Close() // end the progress display before printing
				list := stored.Timeline(filter)
				return f.printSuccess(c, list, func(out io.Writer) error { return report.History(out, list) })
			}

			diff, err := stored.Compare(c.Context(), revision, against)
			if err != nil {
				return err
			}
			session.Close() // end the progress display before printing
			return f.printSuccess(c, diff, func(out io.Writer) error { return report.Comparison(out, diff) })
		},
	}

	c.Flags().IntVar(&revision, "revision", 0, "show the changes of this revision")
	c.Flags().IntVar(&against, "against", 0, "revision to compare with (default: the previous one)")
	c.Flags().StringSliceVar(&kinds, "kind", nil, "list only entries of these `kinds`")
	completeFlag(c, "kind", kindNames()...)
	c.Flags().DurationVar(&since, "since", 0, "list only entries that are newer than this, such as 7d")
	c.MarkFlagsMutuallyExclusive("revision", "kind")
	c.MarkFlagsMutuallyExclusive("revision", "since")
	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	return addWithWarnings(c)
}

// entryFilter returns the filter for the values of --kind and --since.
func entryFilter(kinds []string, since time.Duration) (filter operation.EntryFilter, _ error) {
	for _, kind := range kinds {
		if !slices.Contains(kindNames(), kind) {
			return filter, cmdline.Usagef("--kind %q: expected one of %s", kind, strings.Join(kindNames(), ", "))
		}
		filter.Kinds = append(filter.Kinds, history.Kind(kind))
	}

	if since < 0 {
		return filter, cmdline.Usagef("--since %s: expected a positive duration, such as 7d", since)
	}
	if since > 0 {
		filter.Since = time.Now().Add(-since)
	}
	return filter, nil
}

func kindNames() []string {
	return lists.Map(history.Kinds(), func(kind history.Kind) string { return string(kind) })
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
