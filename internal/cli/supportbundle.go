package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/inspect/support"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newSupportBundle(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, bundle: optionalBundle,
		inputs: cluster.Selection{Optional: cluster.AllInputs}}
	var out string
	c := &cobra.Command{
		Use:   "support-bundle [FILE]",
		Short: "Collect logs and diagnostics into an archive",
		Long: `Writes a compressed archive, readable only by you, that contains the output of "kubewright doctor",
the plan, host facts, recent logs of all components, the cluster file, and the latest runs from this workstation.

Anything that looks like a key, token or password is redacted. Review the archive before you share it: it still
contains host names and addresses. If a password of the cluster file is not available, it cannot be searched for, so
logs and runs are left out.

Unreachable hosts are noted in the archive and skipped. The command takes no locks and changes no configuration. It
runs the same disk and network tests as "kubewright check".`,
		Example: "  kubewright support-bundle\n  kubewright support-bundle prod.yaml --out prod.tar.gz",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkOverwrite(out, otherContent); err != nil {
				return err
			}

			in, err := readInput(c, args, clusterFileOnly)
			if err != nil {
				return err
			}
			session, err := f.open(c, in, "support-bundle")
			if err != nil {
				return err
			}
			defer session.Close()

			dir := fmt.Sprintf("kubewright-%s-%s", session.cluster.Name, time.Now().UTC().Format("20060102-150405"))
			archive := support.NewArchive(dir, filterOf(c))
			out = cmp.Or(out, dir+".tar.gz")
			if err := addDiagnostics(c.Context(), archive, session, in); err != nil {
				return err
			}

			session.Close() // end the progress display before printing
			content, err := archive.Finish()
			if err != nil {
				return err
			}
			if err := writePrivate(out, content); err != nil {
				return err
			}

			if f.output == "json" {
				return printJSON(c, struct {
					File    string `json:"file"`
					Bytes   int    `json:"bytes"`
					Files   int    `json:"files"`
					Removed int    `json:"removed"`
				}{File: out, Bytes: len(content), Files: archive.Files, Removed: archive.Removed})
			}

			_, err = fmt.Fprintf(c.OutOrStdout(),
				"Wrote %s (%s, %d files, %s redacted). Review it before you share it.\n",
				out, ui.Bytes(int64(len(content))), archive.Files, words.Count(archive.Removed, "possible secret"))
			return err
		},
	}

	f.addCommonFlags(c, outputShorthand)
	c.Flags().StringVar(&out, "out", "", "file to write (default ./kubewright-CLUSTER-TIME.tar.gz)")
	return c
}

// addDiagnostics adds the cluster file, the doctor's reports, the hosts' facts and logs, and the recorded runs to a
// support archive. It omits logs and runs if a password is unavailable, because that password cannot be redacted.
func addDiagnostics(ctx context.Context, archive *support.Archive, session *clusterSession, in input) error {
	archive.AddConfiguration("cluster.yaml", in.content)
	diagnosis, err := doctor.Diagnose(ctx, session.Session, session.apply, session.noPlan)
	if err != nil {
		return err
	}

	archive.AddJSON("diagnosis.json", diagnosis)
	archive.AddText("doctor.txt", func(out io.Writer) error { return report.Diagnosis(out, diagnosis) })
	archive.AddText("status.txt", func(out io.Writer) error { return report.Status(out, diagnosis.Status) })
	archive.AddText("check.txt", func(out io.Writer) error { return report.Checks(out, diagnosis.Checks) })
	if diagnosis.Plan != nil {
		archive.AddText("plan.txt", func(out io.Writer) error { return report.PlanFile(out, diagnosis.Plan) })
	}

	hosts, _ := session.Facts()
	if !session.cluster.Has(cluster.PasswordInputs) {
		const omitted = "the archive has no logs or runs, because a password that is not available cannot be " +
			`redacted. Check the log lines that the diagnosis quotes; "kubewright logs" prints others`
		session.event(event.Event{Kind: event.Warning, Message: omitted})
		archive.AddJSON("hosts.json", map[string]any{"note": omitted, "facts": hosts})
		return nil
	}

	session.event(event.Event{Kind: event.Note, Message: fmt.Sprintf("collecting logs from %s",
		words.Count(len(hosts), "host"))})
	archive.AddHosts(ctx, session.Session, session.cluster.Hosts)
	if err := ctx.Err(); err != nil {
		return err
	}

	dir, err := runsDir()
	if err != nil {
		return err
	}
	return archive.AddRuns(dir, session.cluster.Name)
}
