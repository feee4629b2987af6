package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/manual"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/rollback"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newApply(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, lockFirst: true, changes: true, bundle: requiredBundle,
		inputs: cluster.Selection{Required: cluster.AllInputs}}
	var full bool
	c := &cobra.Command{
		Use:   "apply [FILE]",
		Short: "Create or update the cluster",
		Long: `Creates or updates the cluster to match the cluster file (default cluster.yaml). It shows the plan,
asks for confirmation, and runs each step as soon as its prerequisites are met. If the cluster already matches the
file, nothing is changed or restarted.

FILE can also be a plan saved by "kubewright plan --out". A saved plan runs without confirmation, unless it is
stale.

Finally, apply checks that Pods can reach Pods on other nodes, the API server and the cluster DNS. If they cannot
within a minute, it fails and names the nodes. Nodes without Pods are not checked. With "network.plugin: none" or
"cloudProvider: external", apply does not wait for Pods until you have installed the network plugin or the cloud
controller manager, and reminds you to do so.

Manifests and charts are applied last. If one fails, only the entries that list it in "after" are skipped, and apply
exits with 1.

A new cluster gets a backup key, which apply stores on this workstation. Apply ends with a backup if the newest one
could not restore the cluster, or if no worker holds copies of backups.

With --limit, apply changes only the selected hosts, and lists what is left. It removes nothing, and skips add-ons,
manifests and charts.

With --rollback-on-failure, apply runs "kubewright rollback" if the first changed host or the cluster fails its test,
and exits with 1. It refuses beforehand a run that it could not undo, such as one that changes hosts although the
cluster file is already the last healthy one.

Some plans are refused, because they lose data or may break a host. If the refusal mentions --allow REASON, that flag
overrides it: the plan then lists what is lost under "Warnings", and you must type the cluster name (in scripts, pass
--yes and --cluster NAME). --force overrides all such refusals at once.

Before it removes a host, a chart or a CustomResourceDefinition, apply backs up etcd. If that fails or is impossible, it
stops, unless you pass --allow BackupFailed, backups are off, or it removes only unreachable hosts. While
deletionProtection is on, removing a host, chart, manifest or add-on needs the cluster name, even with --yes or a saved
plan.

On a terminal, apply shows the progress of each host, with failures above. If the hosts do not fit on the screen, it
shows totals and the most relevant hosts. Without a terminal, it prints a line whenever a step starts, waits or
ends. With --output json, it prints one line for each event, including warnings.
Each run is recorded: see "kubewright runs".

Only one run can change a cluster at a time. A second run waits, and shows who holds the locks.

Press Ctrl-C once to stop after the running steps, or twice to abort. Both are safe: run the command again to
resume.`,
		Example: "  kubewright apply\n  kubewright apply prod.yaml --yes\n  kubewright apply changes.plan\n" +
			"  kubewright apply --yes --output json\n  kubewright apply --allow MassRemoval\n" +
			"  kubewright apply prod.yaml --allow PortInUse --yes --cluster prod",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			in, err := readInput(c, args, clusterFileOrPlan)
			if err != nil {
				return err
			}
			hasLimit := f.limit != nil || (in.saved != nil && in.saved.Limit != nil)
			if f.rollbackOnFailure && hasLimit {
				return cmdline.Usagef("--rollback-on-failure cannot be combined with --limit")
			}
			if err := f.checkConsent(c, in); err != nil {
				return err
			}

			f.login = &login{} // shared with the session of a rollback, so that passwords are asked for once
			defer f.login.close()
			return apply(c, f, in, full)
		},
	}

	f.addCommonFlags(c, outputShorthand)
	c.Flags().BoolVarP(&f.consent.yes, "yes", "y", false,
		"do not ask for confirmation; with --allow or --force, also requires --cluster")
	f.addAllow(c)
	f.addLimit(c)
	c.Flags().BoolVar(&f.rollbackOnFailure, "rollback-on-failure", false,
		"return to the last healthy cluster file if the change fails its test")
	f.addExclude(c)
	c.Flags().StringVar(&f.consent.name, "cluster", "",
		"cluster name, to confirm together with --yes; for --allow, --force and deletionProtection")
	c.Flags().BoolVar(&full, "full", false, "show whole diffs, notes and bookkeeping")
	f.addLockTimeout(c)
	return c
}

// checkConsent returns a usage error if an apply could not get its confirmation.
func (f *clusterFlags) checkConsent(c *cobra.Command, in input) error {
	if f.allow.All || len(f.allow.Reasons) > 0 || f.consent.name != "" {
		return f.consent.check(c, f.output)
	}
	if !f.consent.yes && in.saved == nil {
		return requireInteractive(c, f.output)
	}
	return nil
}

// apply shows the plan for a cluster file or a saved plan, asks for confirmation if needed, and executes the plan. If
// full is true, the plan shows whole diffs.
func apply(c *cobra.Command, f *clusterFlags, in input, full bool) error {
	start := time.Now()
	f.fetchCharts = true
	doing := "apply"
	if f.rollback != nil {
		doing = "roll back"
	}
	session, err := f.open(c, in, doing)
	if err != nil {
		return err
	}
	defer session.Close()

	// toInstall lists the components that the user must install next, such as their own network plugin.
	emptyPlan := false
	confirmed := false
	toInstall, err := session.apply.Run(c.Context(), session.Session, func(p *plan.Plan) error {
		emptyPlan = p.Empty()
		err := f.reviewPlan(c, session, in, p, full)
		confirmed = err == nil && !emptyPlan
		return err
	})
	if err != nil {
		if confirmed && c.Context().Err() == nil { // the run may have created a key or replaced the signer
			operation.RecordTrust(c.Context(), session.Session)
		}
		return f.failApply(c, session, in, full, err)
	}

	operation.MaintainAccess(c.Context(), session.Session)
	protection := f.protect(c.Context(), session, !emptyPlan, start)
	ingress := status.Ingress(c.Context(), session.Session)
	if f.output == "json" {
		if ingress != nil {
			session.event(event.Event{Kind: event.Note, Message: "Ingress: " + ingress.Text()})
		}
		for _, next := range toInstall {
			session.event(event.Event{Kind: event.Note, Message: next.String()})
		}
	}

	session.end(nil)
	session.Close() // end the progress display before printing
	if f.output != "text" {
		return nil
	}
	if !emptyPlan { // an empty plan has already listed the components to install
		session.printDone(c.OutOrStdout(), time.Since(start), toInstall)
	}
	if ingress != nil && !emptyPlan {
		fmt.Fprintf(c.OutOrStdout(), "Ingress: %s.\n", ingress.Text())
	}
	if protection != "" {
		fmt.Fprintf(c.OutOrStdout(), "\n%s\n", protection)
	}
	return nil
}

// reviewPlan checks the first plan of an apply. Unless the output is JSON, it also shows the plan and asks for
// confirmation if needed.
func (f *clusterFlags) reviewPlan(c *cobra.Command, session *clusterSession, in input, p *plan.Plan, full bool) error {
	if err := checkSaved(p, in.saved); err != nil {
		return err
	}
	if err := f.checkRollback(c.Context(), session, in, p); err != nil {
		return err
	}
	if f.output == "json" {
		return nil
	}

	session.view.Pause()
	defer session.view.Resume()
	if err := report.Plan(c.OutOrStdout(), p, full); err != nil {
		return err
	}
	return confirmPlan(c, p, f.consent, in.saved != nil, session.cluster.Name)
}

// printDone prints the summary of a successful apply. The components that the user must still install come last, to be
// seen.
func (s *clusterSession) printDone(out io.Writer, took time.Duration, toInstall []plan.Finding) {
	fmt.Fprintf(out, "\nDone in %s.%s\n", ui.Seconds(took), s.timingsHint())
	fmt.Fprint(out, s.skippedLine())
	for _, next := range toInstall {
		fmt.Fprintf(out, "\nNext: %s.\n  %s\n", next.Message, next.Remedy)
	}
}

// failApply records the failure err of an apply, closes the session, and returns the error to report. If
// --rollback-on-failure is set and the change caused the failure, it rolls back. Otherwise it adds advice to the error,
// including the rollback command if that would work.
func (f *clusterFlags) failApply(c *cobra.Command, session *clusterSession, in input, full bool, err error) error {
	ctx := c.Context()
	wantsRollback := f.rollbackOnFailure && ctx.Err() == nil && operation.BlamesChange(ctx, session.Session, err)
	maySuggestRollback := f.rollback == nil && f.output == "text" && ctx.Err() == nil && rollbackMayHelp(err)

	// Find the rollback target while the session is still open.
	var target *rollback.Target
	var obstacle error // the reason why a rollback is not possible
	if wantsRollback || maySuggestRollback {
		target, obstacle = possibleRollback(ctx, session)
	}
	canPreview := target != nil && obstacle == nil && f.reopensQuickly(session)

	session.end(err)
	if incompleteErr, incomplete := errors.AsType[*engine.IncompleteError](err); incomplete {
		err = session.withSkipAdvice(err, incompleteErr.Plan)
	}
	session.Close() // releases the locks, which a rollback needs

	if wantsRollback && obstacle == nil {
		// Skip exactly the workers that the apply skipped, so that the rollback includes a host that the apply broke.
		f.skipped = session.Fleet().Skipped()
		return rollBackFailure(c, *f, in, target, full, err)
	}

	err = withTroubleshootingHints(ctx, f.output, in.file(), err)
	if wantsRollback { // the rollback was due, but has an obstacle
		return failedError{fmt.Errorf("%w\nNothing was rolled back: %w", err, obstacle)}
	}

	// Suggest a rollback, unless it is known not to work.
	if target == nil {
		return err
	}
	if canPreview {
		obstacle = f.previewRollback(ctx, session, in, target)
	}
	if refusal, refused := errors.AsType[*rollback.Refusal](obstacle); refused {
		return fmt.Errorf("%w\nFix the cause and apply again. Kubewright %w", err, refusal)
	}
	if obstacle != nil {
		return err
	}

	// The suggested command must use the same file, store and hosts as this apply.
	arguments := repeatedFile(in.file())
	if c.Flags().Changed("store") {
		arguments += " --store " + f.store
	}
	if skipped := session.Fleet().Skipped().Hosts(); skipped != nil {
		arguments += " --exclude " + strings.Join(skipped, ",")
	}
	return fmt.Errorf("%w\nTo return to %s, run \"kubewright rollback%s\"", err, target, arguments)
}

// rollbackMayHelp reports whether a step or a test failed. A rollback does not help with unreachable hosts.
func rollbackMayHelp(err error) bool {
	incompleteErr, incomplete := errors.AsType[*engine.IncompleteError](err)
	_, network := errors.AsType[*status.PodNetworkError](err)
	return (incomplete && len(incompleteErr.Result.Failed) > 0) || network
}

// withTroubleshootingHints suggests doctor after a failed apply, and the recovery guide if most control plane and etcd
// hosts are unreachable. It adds nothing to JSON output or after an interrupt.
func withTroubleshootingHints(ctx context.Context, output, file string, err error) error {
	incompleteErr, incomplete := errors.AsType[*engine.IncompleteError](err)
	_, unreachable := errors.AsType[*run.FewLocksError](err)
	_, network := errors.AsType[*status.PodNetworkError](err)
	if output != "text" || ctx.Err() != nil || (!incomplete && !unreachable && !network) {
		return err
	}
	if incomplete && onlyBlocked(incompleteErr) {
		return err
	}
	if unreachable {
		err = fmt.Errorf("%w\nBring these hosts back, unless they are permanently lost. %s", err, manual.SeeDisasters)
	}
	return fmt.Errorf("%w\nTo find the cause, run \"kubewright doctor%s\"", err, repeatedFile(file))
}

// repeatedFile is like fileArgument, for a file that may be standard input, which cannot be read again.
func repeatedFile(file string) string {
	if file == "-" {
		return " FILE"
	}
	return fileArgument(file)
}

// onlyBlocked reports whether a run stopped only because its plan was blocked. The plan then already states the cause
// and the fix, and doctor would add nothing.
func onlyBlocked(e *engine.IncompleteError) bool {
	blocked := e.Plan.Blocked() || e.Plan.Counts().Blocked > 0
	return blocked && len(e.Plan.Missing) == 0 && len(e.Result.Failed) == 0
}

// confirmPlan asks the user to confirm a plan, unless flags have already confirmed it. A saved plan counts as
// confirmed, except for the losses that --allow accepts, which need the cluster name.
func confirmPlan(c *cobra.Command, p *plan.Plan, consent nameConfirmation, saved bool, cluster string) error {
	switch {
	case p.Counts().Hosts == 0: // no host changes
		return nil
	case p.Protected: // the engine calls confirmRemovals next, which asks for the cluster name
		return nil
	case len(p.Overridden()) > 0:
		return consent.ask(c, cluster)
	case consent.yes || saved:
		return nil
	}
	return ask(c, "Apply this plan?", engine.ErrDeclined)
}
