package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// adoptFlags holds the flags of "adopt".
type adoptFlags struct {
	clusterFlags
	abort, dryRun, full bool
	out                 string
}

func newAdopt(deps dependencies) *cobra.Command {
	f := &adoptFlags{clusterFlags: clusterFlags{deps: deps, fetchCharts: true, changes: true, checksClusterName: true,
		bundle: requiredBundle, inputs: cluster.Selection{Required: cluster.AllInputs}}}
	c := &cobra.Command{
		Use:   "adopt [FILE]",
		Short: "Take over a running kubeadm cluster",
		Long: `Takes over a cluster that kubeadm created, with its keys and data. First write the cluster file (default
cluster.yaml) with the import command and its flag --running.

This command is experimental: it has run only on test clusters.

adopt lists all obstacles, or else shows the plan and asks for the cluster name. It archives each host's
configuration, and takes, tests and downloads a backup. Until then nothing restarts, and --abort undoes everything.

It then replaces containerd, the kubelet and the static Pods on one host at a time, and tests each host with a Pod. A
node is drained if containerd changes its minor version. Finally, adopt takes over kube-proxy and CoreDNS. Your
network plugin, CRI-O, Docker and external etcd stay as they are; such an etcd gets no backup. Do not uninstall the old
packages.

After a failure or an interruption, run adopt again to resume. Until it has finished, other commands refuse to change
the cluster, except for restore and etcd recover.`,
		Example: "  kubewright adopt --dry-run\n  kubewright adopt\n" +
			"  kubewright adopt prod.yaml --yes --cluster prod\n  kubewright adopt --abort",
		Args: cobra.MaximumNArgs(1),
		RunE: f.run,
	}

	f.addCommonFlags(c, outputShorthand)
	f.addLockTimeout(c)
	f.addAllowFor(c, condition.Downgrade, condition.Interruption, condition.KernelTooOld, condition.Regression)
	c.Flags().BoolVarP(&f.consent.yes, "yes", "y", false, "do not ask for confirmation; also requires --cluster")
	c.Flags().StringVar(&f.consent.name, "cluster", "", "cluster name, to confirm together with --yes")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show the obstacles or the plan, and change nothing")
	c.Flags().BoolVar(&f.abort, "abort", false, "undo an adoption that has not started to take over hosts")
	c.Flags().BoolVar(&f.full, "full", false, "show whole diffs, notes and bookkeeping")
	c.Flags().StringVar(&f.out, "out", "", "file to write the backup to (default ./NAME.backup)")
	return c
}

// run adopts the cluster, or previews or aborts the adoption, as the flags select.
func (f *adoptFlags) run(c *cobra.Command, args []string) error {
	if f.dryRun {
		return f.preview(c, args)
	}
	if err := cmp.Or(f.consent.check(c, f.output), checkOverwrite(f.out, encryptedContent)); err != nil {
		return err
	}

	doing := "adopt"
	action := f.takeOver
	if f.abort { // needs neither a bundle nor secrets
		doing = "abort the adoption of"
		action = f.undo
		f.bundle = noBundle
		f.inputs = cluster.Selection{}
	}

	session, err := f.openFile(c, args, doing)
	if err != nil {
		return err
	}
	defer session.Close()

	if !f.abort { // an abort leaves no cluster that could hold a history
		session.declareAction(c, history.Maintenance, "adopt")
	}
	result, err := action(c, session)
	if err == nil && f.output == "json" {
		session.event(event.Event{Kind: event.Note, Message: result})
	}
	return f.finish(c, session, result, err)
}

// preview prints the plan of the adoption for --dry-run. It takes no locks and records no run.
func (f *adoptFlags) preview(c *cobra.Command, args []string) error {
	if f.abort {
		return cmdline.Usagef("--dry-run and --abort cannot be combined")
	}

	f.changes = false
	session, err := f.openFile(c, args, "plan the adoption of")
	if err != nil {
		return err
	}
	p, err := operation.Adopt{Apply: session.apply, Bundle: session.bundle}.Preview(c.Context(), session.Session)
	session.Close() // end the progress display before printing
	if err != nil {
		return err
	}
	return printPlan(c, session.cluster.Name, p, f.output, f.full)
}

// takeOver shows the plan, asks for the cluster name, and adopts the cluster. It returns the message to print if err is
// nil. A cluster that is already managed is not an error.
func (f *adoptFlags) takeOver(c *cobra.Command, session *clusterSession) (result string, err error) {
	start := time.Now()
	download := func(ctx context.Context, tested operation.KeptBackup) error {
		path := cmp.Or(f.out, tested.Name+".backup")
		err := downloadBackup(ctx, session, tested, path)
		if err == nil {
			session.event(event.Event{Kind: event.Note,
				Message: "saved the tested backup " + tested.Name + " as " + path})
		}
		return err
	}

	op := operation.Adopt{Apply: session.apply, Bundle: session.bundle, Download: download}
	err = op.Run(c.Context(), session.Session, func(p *plan.Plan) error {
		for _, warning := range p.Warnings() {
			session.event(event.Event{Kind: event.Warning, Host: warning.Host, Message: warning.Message, Planned: true})
		}
		if f.output == "json" { // JSON output requires --yes and --cluster, so there is nothing to ask
			return nil
		}
		session.view.Pause()
		defer session.view.Resume()
		if err := report.Plan(c.OutOrStdout(), p, f.full); err != nil {
			return err
		}
		return f.consent.ask(c, session.cluster.Name)
	})
	if errors.Is(err, operation.ErrAlreadyManaged) {
		return fmt.Sprintf("Nothing to adopt: %v.", err), nil
	}
	if err != nil {
		return "", err
	}

	// The adoption's own backup lacks the changes that followed it, so it does not count as one of this run.
	const changed, took = true, 0
	protection := report.Protection(operation.ProtectCluster(c.Context(), session.Session, changed, took))
	return strings.TrimSpace(fmt.Sprintf("Adopted %s in %s. From now on, change it with \"kubewright apply\".\n%s",
		session.cluster.Name, ui.Seconds(time.Since(start)), protection)), nil
}

// undo aborts an adoption after confirmation, and returns the message to print if err is nil.
func (f *adoptFlags) undo(c *cobra.Command, session *clusterSession) (result string, err error) {
	result = "Nothing to abort: no adoption has started."
	err = operation.AbortAdoption(c.Context(), session.Session, func(hosts []string) error {
		result = "Aborted the adoption of " + session.cluster.Name + "."
		return session.confirmPreview(c, f.output, func(out io.Writer) error {
			_, err := fmt.Fprintf(out, "Kubewright's files, including the backup and its key, will be removed from "+
				"%s. The cluster keeps running.\n", words.List(hosts, maxNames))
			return err
		})
	})
	return result, err
}
