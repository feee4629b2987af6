package cli

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// drainFlags holds the flags that only "kubewright node drain" has.
type drainFlags struct {
	yes     bool
	timeout time.Duration
}

func newNodeDrain(deps dependencies, file *string) *cobra.Command {
	f := &clusterFlags{deps: deps, changes: true, checksClusterName: true}
	flags := &drainFlags{}
	c := &cobra.Command{
		Use:   "drain NAME",
		Short: "Cordon a node and evict its Pods",
		Long: `Cordons a node and evicts its Pods, so that their controllers re-create them on other nodes.
DaemonSet Pods, static Pods and completed Pods are not evicted.

Before asking for confirmation, it shows which Pods will be lost because they have no controller, which will lose
emptyDir data, and which PodDisruptionBudgets currently allow no evictions. It also names the workloads whose Pods
no other node can run.

PodDisruptionBudgets are respected: a blocked eviction is retried every few seconds. When --timeout expires, the
remaining Pods are listed with the reason. Run the command again to continue.

The node stays cordoned, even after a timeout, a reboot or "kubewright apply", until you uncordon it.

Ctrl-C stops the wait. Pods that were already evicted still terminate.`,
		Example: "  kubewright node drain worker07\n  kubewright node drain worker07 --timeout 30m --yes",
		Args:    cobra.ExactArgs(1),
		RunE:    func(c *cobra.Command, args []string) error { return flags.run(c, f, *file, args[0]) },
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	f.addLockTimeout(c)
	c.Flags().DurationVar(&flags.timeout, "timeout", drain.DefaultTimeout,
		"how long to wait for Pods to be evicted; at least 1s; overrides rollout.drainTimeout")
	c.Flags().BoolVarP(&flags.yes, "yes", "y", false, "do not ask for confirmation")
	return c
}

// run cordons the named node and evicts its Pods, after it has shown the effects and asked for confirmation.
func (flags *drainFlags) run(c *cobra.Command, f *clusterFlags, file, name string) error {
	if flags.timeout < time.Second {
		return cmdline.Usagef("--timeout %s: expected at least 1s", flags.timeout)
	}
	in, err := readInput(c, []string{file}, clusterFileOnly)
	if err != nil {
		return err
	}
	if !flags.yes {
		if err := requireInteractive(c, f.output); err != nil {
			return err
		}
	}

	start := time.Now()
	session, err := f.open(c, in, "drain "+name+" of")
	if err != nil {
		return err
	}
	defer session.Close()

	// Without --timeout, the host's rollout.drainTimeout applies, if it has one.
	timeout := flags.timeout
	if h := session.cluster.Host(name); h != nil && !c.Flags().Changed("timeout") {
		timeout = cmp.Or(session.cluster.DrainTimeout(*h), timeout)
	}
	session.declareAction(c, history.Maintenance, "node drain "+name)
	alreadyDrained := false
	err = operation.Drain(name, timeout).Run(c.Context(), session.Session, func(p *plan.Plan) error {
		alreadyDrained = p.Empty()
		if alreadyDrained || f.output == "json" {
			return nil
		}
		return flags.confirm(c, session, name, p)
	})

	result := fmt.Sprintf("Drained %s in %s. To make it schedulable again, run: kubewright node uncordon %s",
		name, ui.Seconds(time.Since(start)), name)
	if alreadyDrained {
		result = name + " is already cordoned and has no Pods to evict."
	}
	return f.finish(c, session, result, unknownNode(err))
}

// confirm shows the effects of the drain, and asks for confirmation unless --yes is set.
func (flags *drainFlags) confirm(c *cobra.Command, session *clusterSession, name string, p *plan.Plan) error {
	session.view.Pause()
	defer session.view.Resume()

	if err := report.Drain(c.OutOrStdout(), name, p); err != nil {
		return err
	}
	if flags.yes {
		return nil
	}
	return ask(c, fmt.Sprintf("Drain %s?", name), engine.ErrDeclined)
}
