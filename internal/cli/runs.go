package cli

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/ui/picture"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// runsDir returns the directory for run records, following the XDG Base Directory Specification.
func runsDir() (string, error) {
	state, err := userDir("XDG_STATE_HOME", ".local/state")
	return filepath.Join(state, "runs"), err
}

func newRuns() *cobra.Command {
	var output string
	c := &cobra.Command{
		Use:   "runs",
		Short: "Show past runs",
		Long: `Lists past runs of commands that change hosts, such as apply, reset and node, newest first. Only runs
from this workstation are listed. For details, use "kubewright runs show".

Each run is stored as a JSON Lines file in $XDG_STATE_HOME/kubewright/runs, or ~/.local/state/kubewright/runs. You
can safely delete these files.`,
		Example: "  kubewright runs\n  kubewright runs show\n" +
			"  kubewright runs show 20261121-103000-1a2b3c --output json",
		Args: cobra.NoArgs,
		PersistentPreRunE: func(*cobra.Command, []string) error {
			return cmdline.CheckOutput(output)
		},
		RunE: func(c *cobra.Command, _ []string) error {
			dir, err := runsDir()
			if err != nil {
				return err
			}
			ids, err := journal.Runs(dir)
			if err != nil {
				return err
			}

			all := []report.ListedRun{}
			for _, id := range ids {
				events, err := journal.ReadRun(dir, id)
				if err != nil {
					warningsOf(c).warn(id + ": " + err.Error())
					continue
				}
				all = append(all, report.ListedRun{ID: id, Report: journal.MakeReport(events)})
			}

			if output == "json" {
				return printJSON(c, all)
			}
			return report.Runs(c.OutOrStdout(), all)
		},
	}

	c.PersistentFlags().StringVarP(&output, "output", "o", "text", "output format: text or json")
	c.AddCommand(newRunsShow(&output))
	return addWithWarnings(c)
}

func newRunsShow(output *string) *cobra.Command {
	var htmlPath string
	c := &cobra.Command{
		Use:   "show [RUN]",
		Short: "Show the failures and timings of a run",
		Long: `Shows the failures of a run (default: the latest) and its critical path: the chain of steps that
determined the total time.

With --out, it writes a self-contained HTML page with a timeline for each host. The page contains host names and
their output, so the file is readable only by you.`,
		Example: "  kubewright runs show\n  kubewright runs show 20261121-103000-1a2b3c\n" +
			"  kubewright runs show --out run.html\n  kubewright runs show --out - > run.html",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if htmlPath != "" && *output == "json" {
				return cmdline.Usagef("--out and --output json cannot be used together")
			}
			dir, err := runsDir()
			if err != nil {
				return err
			}

			id, err := selectedRun(dir, args)
			if err != nil {
				return err
			}
			events, err := journal.ReadRun(dir, id)
			if err != nil {
				return cmdline.Usage(err)
			}
			if htmlPath != "" {
				return drawRun(c.OutOrStdout(), htmlPath, id, events)
			}

			r := journal.MakeReport(events)
			if *output == "json" {
				return report.JSON(c.OutOrStdout(), r)
			}
			return report.Run(c.OutOrStdout(), id, r)
		},
	}

	c.Flags().StringVar(&htmlPath, "out", "", "write an HTML timeline to this file, or - for standard output")
	return c
}

// selectedRun returns the ID of the run that args names, or else of the latest run.
func selectedRun(dir string, args []string) (string, error) {
	if len(args) > 0 {
		return args[0], nil
	}
	ids, err := journal.Runs(dir)
	if err != nil {
		return "", err
	}
	if len(ids) == 0 {
		return "", cmdline.Usagef("there are no runs yet")
	}
	return ids[0], nil
}

// drawRun writes the HTML timeline of a run to path, and prints the path.
func drawRun(out io.Writer, path, id string, events []event.Event) error {
	t := journal.MakeTimeline(events)
	if path == "-" {
		return picture.Write(out, id, t)
	}
	if err := checkOverwrite(path, otherContent); err != nil {
		return err
	}

	var b bytes.Buffer
	if err := picture.Write(&b, id, t); err != nil {
		return err
	}
	if err := writePrivate(path, b.Bytes()); err != nil {
		return fmt.Errorf("writing the timeline of run %s: %w", id, err)
	}
	_, err := fmt.Fprintf(out, "Wrote %s, the timeline of run %s. Open it in a browser.\n", path, id)
	return err
}
