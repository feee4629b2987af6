package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/operation/rollback"
)

// lastHealthyRevision makes operation.FindRollback select the last healthy cluster file.
const lastHealthyRevision = 0

func newRollback(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, lockFirst: true, changes: true, bundle: requiredBundle,
		inputs: cluster.Selection{Required: cluster.AllInputs}}
	var revision int
	var full bool
	c := &cobra.Command{
		Use:   "rollback [FILE]",
		Short: "Return to the last healthy cluster file",
		Long: `Shows the plan for the last cluster file that left the cluster healthy, asks for confirmation, and
applies it. Failed hosts go first. It works while the Kubernetes API is down.

The local cluster file (default cluster.yaml) names the control plane nodes, and relative paths start at its
directory. Its ssh, rollout and deletionProtection settings apply, but a rollback never turns the protection off. The
file is not changed: rollback shows how it differs, so that you can correct it.

A rollback never removes a host. It is refused if hosts, keys, container runtimes, manifests, charts or referenced
files have changed, after a minor upgrade, or if it needs a secret or a private file that the local cluster file does
not name. Secrets and values files are not rolled back. It deletes data only when it undoes an unfinished change of
runtime: the new runtime's images, containers and volumes on that host.

If the cluster already has the last healthy file, rollback also names the revision before it.`,
		Example: "  kubewright rollback\n  kubewright rollback prod.yaml --revision 7 --yes",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			in, err := readInput(c, args, clusterFileOnly)
			err = cmp.Or(err, checkRevisionFlags(c, "revision"), f.checkConsent(c, in)) // the first error, if any
			if err != nil {
				return err
			}
			f.login = &login{} // shared by both sessions, so that passwords are asked for once
			defer f.login.close()

			target, err := findRollback(c, *f, in, revision)
			if err == nil {
				err = rollBack(c, *f, in, target, full)
			}
			if _, refused := errors.AsType[*rollback.Refusal](err); refused {
				return fmt.Errorf("%w\nNothing was changed. To go back with \"kubewright apply\" instead, review the "+
					"file that %s prints", err, recoverCommand(target, in))
			}
			return err
		},
	}

	f.addCommonFlags(c, outputShorthand)
	c.Flags().IntVar(&revision, "revision", 0, "revision to return to (default: the last healthy one)")
	c.Flags().BoolVarP(&f.consent.yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&full, "full", false, "show whole diffs, notes and bookkeeping")
	f.addAllowFor(c, condition.Downgrade, condition.Interruption, condition.Regression)
	f.addExclude(c)
	f.addClusterName(c)
	f.addLockTimeout(c)
	return c
}

// findRollback reads the cluster file of a revision from the control plane nodes. Revision 0 selects the last healthy
// file. If a rollback to that file is refused, it returns the target together with the error.
func findRollback(c *cobra.Command, f clusterFlags, local input, revision int) (*rollback.Target, error) {
	reader := clusterFlags{deps: f.deps, sudoCommand: f.sudoCommand, acceptNewHostKeys: f.acceptNewHostKeys,
		onlyControlPlanes: true, checksClusterName: true, readsNoFiles: true, login: f.login}
	session, err := reader.open(c, local, "read the history of")
	if err != nil {
		return nil, err
	}
	defer session.Close()

	// Read the history only for its error and its warnings about unreachable hosts, which may have newer revisions.
	if _, err := readHistory(c, session); err != nil {
		return nil, err
	}
	target, err := operation.FindRollback(c.Context(), session.Session, revision)
	if err != nil {
		return nil, err
	}
	hideSecretsOf(c, target.File)
	return target, target.CheckFile(session.spec, local.dir)
}

// rollBack applies the cluster file of the target in place of the local cluster file. If that succeeds and the two
// files differ, it warns that the local file must be corrected. If full is true, the plan shows whole diffs.
func rollBack(c *cobra.Command, f clusterFlags, local input, target *rollback.Target, full bool) error {
	review, err := v1alpha1.ReviewFile(workstation{local.dir}, local.file(), local.content)
	if err != nil {
		return err
	}
	// A rollback keeps the local file's rollout settings and runs their commands, so only those warnings matter.
	warn(c, slices.DeleteFunc(review.Warnings, isOutsideRollout))
	f.returnTo(target, review.Cluster)
	if f.output == "text" && !target.Current() {
		fmt.Fprintf(c.OutOrStdout(), "Rolling back to %s.\n", target)
	}

	err = apply(c, &f, input{name: local.file(), dir: local.dir, content: target.File}, full)
	if engine.LeftHealthy(err) && !bytes.Equal(local.content, target.File) {
		diff := strings.Join(operation.MaskedDiff(target.File, local.content), "\n")
		warning := fmt.Sprintf("%s still differs from the cluster. Correct it before the next "+
			"apply; %s prints the applied file.\n--- %s\n+++ %[1]s\n%[4]s", local.file(), recoverCommand(target, local),
			target, diff)
		warningsOf(c).warn(warning)
	}
	return err
}

// returnTo makes the next session apply an earlier file.
func (f *clusterFlags) returnTo(r *rollback.Target, local *v1alpha1.Cluster) {
	f.rollback = r
	f.local = local
	f.kubernetes = cmp.Or(f.kubernetes, r.Kubernetes())
}

func recoverCommand(r *rollback.Target, local input) string {
	flag := fmt.Sprint("--revision ", r.Revision)
	if r.Revision == 0 {
		flag = "--last-healthy"
	}
	return `"kubewright recover-config ` + flag + repeatedFile(local.file()) + `"`
}

// checkRollback checks the first plan of a run. During a rollback, it emits the rollback's warnings and returns an
// error if the plan is refused. During an apply with --rollback-on-failure, it returns an error if the plan could not
// be rolled back without prompts.
func (f *clusterFlags) checkRollback(ctx context.Context, session *clusterSession, in input, p *plan.Plan) error {
	if target := f.rollback; target != nil {
		change := session.apply.Change(session.Session)
		warnings := target.Warnings(change)
		err := target.CheckPlan(change, session.Revisions().Log(), p)
		alreadyAtTarget := target.Healthy && !target.Superseded() // no later run applied another file or version
		if err == nil && alreadyAtTarget {
			warnings = append(warnings, fmt.Sprintf("the cluster already has the last healthy file, %s. %s", target,
				f.earlierRevision(ctx, session, in)))
		}
		for _, warning := range warnings {
			session.event(event.Event{Kind: event.Warning, Message: warning})
		}
		return err
	}

	if !f.rollbackOnFailure || p.Empty() {
		return nil
	}

	target, err := operation.FindRollback(ctx, session.Session, lastHealthyRevision)
	if err == nil {
		err = target.CheckUnattended(session.apply.Change(session.Session), p)
	}
	if err == nil && f.consent.name == "" { // without --cluster, deletionProtection could stop the rollback
		err = target.CheckProtection(session.spec, p)
	}
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed. To apply anyway, omit --rollback-on-failure", err)
	}
	return nil
}

// earlierRevision returns advice for a user whose cluster already has the last healthy file: the command that returns
// to the healthy revision before it, or the reason why there is none.
func (f *clusterFlags) earlierRevision(ctx context.Context, session *clusterSession, in input) string {
	previous := f.rollback.Log.Previous()
	if previous == 0 {
		return "No earlier file has worked"
	}
	change := session.apply.Change(session.Session)
	earlier, err := operation.FindRollback(ctx, session.Session, previous)
	if err != nil || earlier.CheckWithoutPlan(f.local, change) != nil {
		return fmt.Sprintf("The one before, revision %d, cannot be restored by a rollback", previous)
	}

	command := fmt.Sprintf(`"kubewright rollback%s --revision %d"`, repeatedFile(in.file()), previous)
	// A later run of the same file may have changed a secret or a values file, which a rollback does not undo.
	hasLaterRun := !f.rollback.Current()
	if hasLaterRun && f.rollback.HasSecrets(change) {
		return "If you have changed a secret or a values file since, restore it and apply. Otherwise, to undo that " +
			"revision, run " + command
	}
	return "To undo it, run " + command
}

// rollbackCheckTime limits each stage of finding out whether a failed apply can be rolled back, which delays its error.
const rollbackCheckTime = 15 * time.Second

// possibleRollback returns the last healthy cluster file, as the target of a rollback of the session's failed apply.
// An error states why there can be no such rollback; the target may be non-nil even then.
func possibleRollback(ctx context.Context, session *clusterSession) (*rollback.Target, error) {
	readCtx, cancel := context.WithTimeout(ctx, rollbackCheckTime)
	defer cancel()
	target, err := operation.FindRollback(readCtx, session.Session, lastHealthyRevision)
	if err != nil {
		return nil, err
	}

	// The hosts' facts were gathered before the failed changes, so gather them again. Unreachable hosts are left out,
	// because dialing them takes long.
	staleChange := session.apply.Change(session.Session)
	connected := map[string]bool{}
	for name := range staleChange.Hosts {
		connected[name] = true
	}
	gatherCtx, cancel := context.WithTimeout(ctx, rollbackCheckTime)
	defer cancel()
	err = session.Fleet().GatherFactsOf(gatherCtx, connected)
	// Stale facts are acceptable, except in a minor upgrade: an API server that did not answer may have stopped
	// emulating the old version, after which there is no rollback.
	if err != nil && staleChange.UpgradesMinor() {
		return nil, err
	}
	return target, target.CheckUndo(session.apply.Change(session.Session))
}

// reopensQuickly reports whether a second session could connect without dialing a lost host, and without prompts.
func (f *clusterFlags) reopensQuickly(session *clusterSession) bool {
	_, missing := session.Facts()
	return len(missing) <= len(session.Fleet().Skipped()) && f.login != nil && !session.dialer.NeedsTouch()
}

// previewRollback plans the rollback of a failed apply, whose session is closed, and returns the refusal of that plan.
// It prints nothing. The result only refines the advice after a failure, so it returns nil if it gets no plan in time.
func (f *clusterFlags) previewRollback(ctx context.Context, failed *clusterSession, in input, target *rollback.Target,
) error {
	ctx, cancel := context.WithTimeout(ctx, rollbackCheckTime)
	defer cancel()

	// Open the session for a dummy command, which discards its warnings and progress.
	quiet := &cobra.Command{}
	quiet.SetContext(context.WithValue(ctx, warningLogKey{}, &warningLog{stderr: io.Discard}))
	quiet.SetErr(io.Discard)
	planner := clusterFlags{deps: f.deps, store: f.store, login: f.login, bundle: requiredBundle, inputs: f.inputs,
		skipped: failed.Fleet().Skipped()}
	planner.returnTo(target, failed.spec)

	session, err := planner.open(quiet, input{name: in.file(), dir: in.dir, content: target.File}, "plan")
	if err != nil {
		return nil
	}
	defer session.Close()
	p, err := session.Plan(ctx, session.apply)
	if err != nil || ctx.Err() != nil {
		return nil
	}
	return target.CheckPlan(session.apply.Change(session.Session), target.Log, p)
}

// rollBackFailure rolls a failed apply back without a prompt. It returns cause, the error of that apply, extended with
// the outcome of the rollback.
func rollBackFailure(c *cobra.Command, f clusterFlags, in input, target *rollback.Target, full bool,
	cause error) error {
	// f is a copy of the apply's flags. Clear those that were meant only for the failed change.
	f.rollbackOnFailure = false
	f.kubernetes = ""
	f.allow = condition.Allowed{}
	f.consent.yes = true
	f.lockTimeout = max(f.lockTimeout, 30*time.Second) // the agents of the failed apply may still be exiting

	err := rollBack(c, f, in, target, full)
	switch {
	case err == nil:
		return fmt.Errorf("%w\nThe cluster was rolled back to %s, and is healthy", cause, target)
	case engine.LeftHealthy(err):
		return fmt.Errorf("%w\nThe cluster was rolled back to %s: %w", cause, target, err)
	default:
		return failedError{fmt.Errorf("%w\nThe rollback to %s failed too: %w", cause, target, err)}
	}
}
