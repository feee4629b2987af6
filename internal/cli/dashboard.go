package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/operation/overview"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/dashboard"
)

// dashboardFlags holds the flags that only "kubewright dashboard" has.
type dashboardFlags struct {
	out       string
	port      uint16
	noPlan    bool
	intervals overview.Intervals
}

func newDashboard(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, connectsLater: true}
	flags := &dashboardFlags{}
	c := &cobra.Command{
		Use:   "dashboard [FILE]",
		Short: "Show the cluster in a browser",
		Long: `Serves one read-only page about the cluster in the cluster file (default cluster.yaml), and prints its
URL. The page shows what status, certificates, backup list, history, runs and plan report, and updates itself until
you press Ctrl-C. It takes no locks, follows edits of the cluster file, and works while all API servers are down.

It listens only on the loopback interface. The URL contains a random token; anyone on this workstation who has the
token can read the page.

Like plan, it runs the commands in the cluster file, such as passwordCommand, and repeats them at each comparison.

With --out, it reads everything once and writes a self-contained page instead. The page contains host names,
addresses and changes of the cluster file, so the file is readable only by you. The exit code does not depend on the
cluster's health.`,
		Example: "  kubewright dashboard\n  kubewright dashboard prod.yaml --port 8080\n" +
			"  kubewright dashboard --out prod.html",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return flags.run(c, f, args) },
	}

	c.Flags().StringVar(&flags.out, "out", "", "write the page to this `file`, or - for standard output, and exit")
	c.Flags().Uint16Var(&flags.port, "port", 0, "`port` to listen on (default: any free port)")
	c.Flags().DurationVar(&flags.intervals.Status, "interval", defaultInterval,
		"pause between updates of the status; at least 1s")
	c.Flags().DurationVar(&flags.intervals.Plan, "plan-interval", 10*time.Minute,
		"pause between comparisons with the cluster file; at least 1m")
	c.Flags().BoolVar(&flags.noPlan, "no-plan", false, "do not compare the cluster with the cluster file")
	c.Flags().StringVar(&f.store, "store", bundle.DefaultDir(), "bundle store directory")
	f.addHosts(c)
	return c
}

func (flags *dashboardFlags) check(c *cobra.Command) error {
	for _, name := range []string{"port", "interval", "plan-interval"} {
		if flags.out != "" && c.Flags().Changed(name) {
			return cmdline.Usagef("--%s cannot be used with --out, which reads the cluster once", name)
		}
	}
	if flags.intervals.Plan < time.Minute {
		return cmdline.Usagef("--plan-interval %s: expected at least 1m", flags.intervals.Plan)
	}
	const watches = true
	if err := checkInterval(c, watches, flags.intervals.Status); err != nil {
		return err
	}
	return checkOverwrite(flags.out, otherContent)
}

func (flags *dashboardFlags) run(c *cobra.Command, f *clusterFlags, args []string) error {
	if err := flags.check(c); err != nil {
		return err
	}
	in, err := readInput(c, args, clusterFileOnly)
	if err != nil {
		return err
	}
	dir, err := runsDir()
	if err != nil {
		return err
	}

	// This session connects to nothing. It checks the cluster file, and creates the login that all later ones share.
	f.login = &login{}
	defer f.login.close()
	first, err := f.open(c, in, "dashboard")
	if err != nil {
		return err
	}
	first.Close()
	notes := ui.Options{Plain: true}.New(c.ErrOrStderr())
	defer notes.Close()
	f.login.View = notes
	f.login.event = notes.Event

	opener := backgroundOpener{deps: f.deps, store: f.store, first: in}
	opener.deps.connect = first.connect
	sources := opener.sources(first.cluster.Name, dir)
	if flags.noPlan {
		sources.Plan = nil
	}
	// The background sessions add the secrets that they read to the same filter.
	renderer, err := dashboard.NewRenderer(filterOf(c).Text,
		func(id string) ([]event.Event, error) { return journal.ReadRun(dir, id) })
	if err != nil {
		return err
	}

	if flags.out != "" {
		return writeDashboard(c, flags.out, sources, renderer)
	}
	return flags.serve(c.Context(), c.OutOrStdout(), sources, renderer)
}

// serve prints the URL of the page, and serves it until ctx is done. An interrupt is not an error.
func (flags *dashboardFlags) serve(ctx context.Context, out io.Writer, sources overview.Sources,
	renderer *dashboard.Renderer) error {
	monitor := overview.NewMonitor(sources, flags.intervals)
	server, err := dashboard.Listen(flags.port, renderer, monitor.Snapshot)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "The dashboard of %s is at\n  %s\nPress Ctrl-C to stop it.\n", sources.Cluster, server.URL())

	ctx, stop := context.WithCancel(ctx)
	var monitoring sync.WaitGroup
	monitoring.Go(func() { monitor.Run(ctx) })
	defer monitoring.Wait()
	defer stop()
	return server.Serve(ctx)
}

// writeDashboard reads the cluster once, and writes the page to path, or to standard output for "-".
func writeDashboard(c *cobra.Command, path string, sources overview.Sources, renderer *dashboard.Renderer) error {
	snapshot, err := overview.Read(c.Context(), sources)
	if err != nil {
		return err
	}
	if path == "-" {
		printVerbatim(c) // the text is already filtered, and the script must keep its hash
		return renderer.WriteFile(c.OutOrStdout(), snapshot, time.Now())
	}

	var page bytes.Buffer
	if err := renderer.WriteFile(&page, snapshot, time.Now()); err != nil {
		return err
	}
	if err := writePrivate(path, page.Bytes()); err != nil {
		return fmt.Errorf("writing the dashboard: %w", err)
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "Wrote %s, the dashboard of %s. Open it in a browser.\n", path,
		snapshot.Cluster)
	return err
}
