package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/event"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/run"
	"github.com/kubewright/kubewright/internal/ui"
)

func newApply(components Components) *cobra.Command {
	f := &clusterFlags{components: components, lockFirst: true}
	var consent typedName
	var full bool
	c := &cobra.Command{
		Use:   "apply [FILE]",
		Short: "Create or update the cluster",
		Long: `Shows the plan of a cluster file, cluster.yaml by default, asks, and executes it: each step starts when what it needs is there, and it goes on
until nothing is left to do. Applied again, it does nothing and restarts nothing. It can be interrupted anywhere and run again.

At the end, Pods have to reach Pods on other nodes, the API and the cluster's DNS. If they do not within a minute,
it fails and names the nodes. Nodes without Pods are not asked.

With network.plugin: none or cloudProvider: external, it does not wait for Pods
until you have installed the plugin or the controller, and says so at the end.

FILE may be a plan that "kubewright plan --out" saved; it is executed without being asked about, if nothing changed since.

Some plans are refused because of what would be lost: most often the file is not the right one. Where the refusal says so, --force overrides it. The plan says under "Warnings" what is
lost then, and the name of the cluster is to be typed; in scripts, --yes and --cluster NAME say the same. All other refusals stay, and without one --force changes nothing.

Meanwhile a terminal shows what each host is at, or, of more hosts than it has rows, how many run, wait and for what, failed or do not answer, and those that tell the most;
what fails stays above. Elsewhere there is a line for each step that begins, waits or ends, and with --output json one for everything that happens.

Two runs never change a cluster at once: one waits for the other, and says who has the locks. First Ctrl-C: finish the running steps, then stop. Second: abort.
Both are safe; run the command again.

Each run is recorded: see "kubewright runs".`,
		Example: "  kubewright apply\n  kubewright apply prod.yaml --yes\n  kubewright apply changes.plan\n" +
			"  kubewright apply --yes --output json\n  kubewright apply --force\n" +
			"  kubewright apply prod.yaml --force --yes --cluster prod",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if !f.force && consent.name != "" {
				return usageError{errors.New("--cluster is for --force: nothing else wants the name")}
			}
			in, err := readInput(c, args, true)
			if err != nil {
				return err
			}
			if f.force {
				err = consent.check(c, f.output)
			} else if !consent.yes && in.saved == nil {
				err = mayAsk(c, f.output)
			}
			if err != nil {
				return err
			}
			return apply(c, f, in, consent, full)
		},
	}
	f.add(c, "o")
	c.Flags().BoolVarP(&consent.yes, "yes", "y", false, "do not ask; with --force it wants --cluster")
	c.Flags().BoolVar(&f.force, "force", false,
		"override refusals that say what is lost by that; the name of the cluster is to be typed then")
	c.Flags().StringVar(&consent.name, "cluster", "", "name of the cluster, with --force and --yes")
	c.Flags().BoolVar(&full, "full", false, "show all lines of files that change")
	f.addLockTimeout(c)
	return c
}

// apply shows the plan of a cluster file, or of a saved plan, asks unless somebody agreed already, and executes it.
func apply(c *cobra.Command, f *clusterFlags, in input, consent typedName, full bool) error {
	start := time.Now()
	w, err := f.open(c, in, "apply")
	if err != nil {
		return err
	}
	defer w.Close()
	if f.force {
		if err := consent.fits(in.name, w.cluster.Name); err != nil {
			w.end(err)
			return err
		}
	}
	nothing := false
	err = w.Apply(c.Context(), func(p *plan.Plan) error {
		nothing = p.Empty()
		if err := checkSaved(p, in.saved); err != nil {
			return err
		}
		if f.output == "json" {
			return nil
		}
		w.view.Pause()
		defer w.view.Resume()
		if err := showPlan(c, p, full); err != nil {
			return err
		}
		return agree(c, p, consent, in.saved != nil, w.cluster.Name)
	})
	if err == nil && f.output == "json" {
		for _, next := range w.ToInstall() {
			w.event(event.Event{Kind: event.Note, Message: next.String()})
		}
	}
	w.end(err)
	w.Close()
	if err == nil && f.output == "text" && !nothing {
		fmt.Fprintf(c.OutOrStdout(), "\nDone in %s. Where the time went: kubewright runs show %s\n",
			ui.Seconds(time.Since(start)), w.runID)
		for _, next := range w.ToInstall() { // last, where users look; an empty plan has just said it
			fmt.Fprintf(c.OutOrStdout(), "\nNext: %s.\n  %s\n", next.Message, next.Remedy)
		}
	}
	file := in.name
	if in.saved != nil {
		file = in.saved.File
	}
	return toDoctor(c.Context(), f.output, file, err)
}

// toDoctor adds to why the cluster of a file is not as it shall be who looks further, and the way back to when it was,
// for users. Whoever interrupted a run knows why.
func toDoctor(ctx context.Context, output, file string, err error) error {
	left, incomplete := errors.AsType[*converge.IncompleteError](err)
	_, unreachable := errors.AsType[*run.FewLocksError](err)
	pods, network := errors.AsType[*converge.PodNetworkError](err)
	if output != "text" || ctx.Err() != nil || !incomplete && !unreachable && !network {
		return err
	}
	switch file {
	case clusterFile:
		file = ""
	case "-": // what was there is read
		file = " FILE"
	default:
		file = " " + file
	}
	err = fmt.Errorf("%w\nIf that does not say why: \"kubewright doctor%s\" looks for the cause", err, file)
	if incomplete && left.WayBack && len(left.Result.Failed) > 0 || network && pods.WayBack {
		err = fmt.Errorf(
			"%w\nThe way back: \"kubewright recover-config --last-healthy%s\" prints the cluster file of the "+
				"last run after which all was healthy", err, file)
	}
	return err
}

// agree asks about a plan what has not been answered yet. Who saved it agreed to it, but not to what is lost where
// something is overridden.
func agree(c *cobra.Command, p *plan.Plan, consent typedName, saved bool, cluster string) error {
	switch {
	case p.Counts().Hosts == 0:
		return nil
	case len(p.Overridden()) > 0:
		return consent.ask(c, cluster)
	case consent.yes || saved:
		return nil
	}
	return ask(c, "Apply it?", converge.ErrDeclined)
}
