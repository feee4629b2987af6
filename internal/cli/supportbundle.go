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

			in, err := readInput(c, args, false)
			if err != nil {
				return err
			}
			w, err := f.open(c, in, "support-bundle")
			if err != nil {
				return err
			}
			defer w.Close()

			dir := fmt.Sprintf("kubewright-%s-%s", w.cluster.Name, time.Now().UTC().Format("20060102-150405"))
			a := support.NewArchive(dir, w.cluster.Passwords())
			out = cmp.Or(out, dir+".tar.gz")
			if err := gather(c.Context(), a, w, in); err != nil {
				return err
			}

			w.Close()
			content, err := a.Finish()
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
				}{out, len(content), a.Files, a.Removed})
			}

			_, err = fmt.Fprintf(c.OutOrStdout(),
				"Wrote %s (%s, %d files, %s redacted). Review it before you share it.\n",
				out, ui.Bytes(int64(len(content))), a.Files, words.Count(a.Removed, "possible secret"))
			return err
		},
	}

	f.add(c, "o")
	c.Flags().StringVar(&out, "out", "", "file to write (default ./kubewright-CLUSTER-TIME.tar.gz)")
	return c
}

// gather adds all available diagnostics to the archive.
func gather(ctx context.Context, a *support.Archive, w *clusterSession, in input) error {
	a.AddConfiguration("cluster.yaml", in.content)
	d, err := doctor.Diagnose(ctx, w.Session, w.apply, w.noPlan)
	if err != nil {
		return err
	}

	a.AddJSON("diagnosis.json", d)
	addText := func(name string, show func(io.Writer) error) {
		a.AddText(name, func(out io.Writer) error { return report.Printable(out, show) })
	}
	addText("doctor.txt", func(out io.Writer) error { return report.Diagnosis(out, d) })
	addText("status.txt", func(out io.Writer) error { return report.Status(out, d.Status) })
	addText("check.txt", func(out io.Writer) error { return report.Checks(out, d.Checks) })
	if d.Plan != nil {
		addText("plan.txt", func(out io.Writer) error { return report.PlanFile(out, d.Plan) })
	}

	hosts, _ := w.Facts()
	if !w.cluster.Has(cluster.PasswordInputs) {
		const omitted = "the archive has no logs or runs, because a password that is not available cannot be " +
			`redacted. Check the log lines that the diagnosis quotes; "kubewright logs" prints others`
		w.event(event.Event{Kind: event.Warning, Message: omitted})
		a.AddJSON("hosts.json", map[string]any{"note": omitted, "facts": hosts})
		return nil
	}

	w.event(event.Event{Kind: event.Note, Message: fmt.Sprintf("collecting logs from %s",
		words.Count(len(hosts), "host"))})
	a.AddHosts(ctx, w.Session, w.cluster.Hosts)
	if err := ctx.Err(); err != nil {
		return err
	}

	dir, err := runsDir()
	if err != nil {
		return err
	}
	return a.AddRuns(dir, w.cluster.Name)
}
