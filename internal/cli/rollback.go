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
	"github.com/kubewright/kubewright/internal/ui"
)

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
			in, err := readInput(c, args, false)
			if err = cmp.Or(err, checkRevisionFlags(c, "revision"), f.checkConsent(c, in)); err != nil {
				return err
			}
			f.login = &login{}
			defer f.login.close()

			r, err := findRollback(c, *f, in, revision)
			if err == nil {
				err = rollBack(c, *f, in, r, full)
			}
			if _, refused := errors.AsType[*rollback.Refusal](err); refused {
				return fmt.Errorf("%w\nNothing was changed. To go back with \"kubewright apply\" instead, review the "+
					"file that %s prints", err, recoverCommand(r, in))
			}
			return err
		},
	}

	f.add(c, "o")
	c.Flags().IntVar(&revision, "revision", 0, "revision to return to (default: the last healthy one)")
	c.Flags().BoolVarP(&f.consent.yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&full, "full", false, "show whole diffs, notes and bookkeeping")
	f.addAllowFor(c, condition.Interruption, condition.Regression)
	f.addExclude(c)
	f.addClusterName(c)
	f.addLockTimeout(c)
	return c
}

// findRollback reads the file to return to from the control planes. It also returns that file with a refusal.
func findRollback(c *cobra.Command, f clusterFlags, local input, revision int) (*rollback.Target, error) {
	reader := clusterFlags{deps: f.deps, sudoCommand: f.sudoCommand, acceptNewHostKeys: f.acceptNewHostKeys,
		onlyControlPlanes: true, checksClusterName: true, readsNoFiles: true, login: f.login}
	w, err := reader.open(c, local, "read the history of")
	if err != nil {
		return nil, err
	}
	defer w.Close()

	if _, err := readHistory(c, w); err != nil {
		return nil, err
	}
	r, err := operation.FindRollback(c.Context(), w.Session, revision)
	if err != nil {
		return nil, err
	}
	return r, r.CheckFile(w.spec, local.dir)
}

// rollBack applies an earlier file in place of the local one, and then shows how they differ.
func rollBack(c *cobra.Command, f clusterFlags, local input, r *rollback.Target, full bool) error {
	spec, warnings, err := v1alpha1.ParseOn(workstation{local.dir}, local.file(), local.content)
	if err != nil {
		return err
	}
	warn(c, slices.DeleteFunc(warnings, isOutsideRollout)) // the local file's commands run
	f.returnTo(r, spec)
	if f.output == "text" && !r.Current() {
		fmt.Fprintf(c.OutOrStdout(), "Rolling back to %s.\n", r)
	}

	err = apply(c, &f, input{name: local.file(), dir: local.dir, content: r.File}, full)
	if engine.LeftHealthy(err) && !bytes.Equal(local.content, r.File) {
		warningsOf(c).warn(ui.Printable(fmt.Sprintf("%s still differs from the cluster. Correct it before the next "+
			"apply; %s prints the applied file.\n--- %s\n+++ %[1]s\n%[4]s", local.file(), recoverCommand(r, local), r,
			strings.Join(operation.MaskedDiff(r.File, local.content), "\n"))))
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

// checkRollback refuses the first plan of a rollback, or of an apply that could not be rolled back as requested.
func (f *clusterFlags) checkRollback(ctx context.Context, w *clusterSession, in input, p *plan.Plan) error {
	if r := f.rollback; r != nil {
		change := w.apply.Change(w.Session)
		warnings := r.Warnings(change)
		err := r.CheckPlan(change, w.Revisions().Log(), p)
		if err == nil && r.Healthy && !r.Superseded() {
			warnings = append(warnings,
				fmt.Sprintf("the cluster already has the last healthy file, %s. %s", r, f.earlierRevision(ctx, w, in)))
		}
		for _, warning := range warnings {
			w.event(event.Event{Kind: event.Warning, Message: warning})
		}
		return err
	}
	if !f.rollbackOnFailure || p.Empty() {
		return nil
	}

	r, err := operation.FindRollback(ctx, w.Session, 0)
	if err == nil {
		err = r.CheckUnattended(w.apply.Change(w.Session), p)
	}
	if err == nil && f.consent.name == "" {
		err = r.CheckProtection(w.spec, p)
	}
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed. To apply anyway, omit --rollback-on-failure", err)
	}
	return nil
}

// earlierRevision returns advice on undoing the last healthy file itself.
func (f *clusterFlags) earlierRevision(ctx context.Context, w *clusterSession, in input) string {
	n := f.rollback.Log.Previous()
	if n == 0 {
		return "No earlier file has worked"
	}
	change := w.apply.Change(w.Session)
	earlier, err := operation.FindRollback(ctx, w.Session, n)
	if err != nil || earlier.CheckWithoutPlan(f.local, change) != nil {
		return fmt.Sprintf("The one before, revision %d, cannot be restored by a rollback", n)
	}

	command := fmt.Sprintf(`"kubewright rollback%s --revision %d"`, repeatedFile(in.file()), n)
	if !f.rollback.Current() && f.rollback.HasSecrets(change) {
		return "If you have changed a secret or a values file since, restore it and apply. Otherwise, to undo that " +
			"revision, run " + command
	}
	return "To undo it, run " + command
}

// rollbackCheckTime limits each stage of finding out whether a failed apply can be rolled back, which delays its error.
const rollbackCheckTime = 15 * time.Second

// possibleRollback returns the rollback that would undo the session's failed apply, and the reason if it cannot.
func possibleRollback(ctx context.Context, w *clusterSession) (*rollback.Target, error) {
	reading, cancel := context.WithTimeout(ctx, rollbackCheckTime)
	defer cancel()
	r, err := operation.FindRollback(reading, w.Session, 0)
	if err != nil {
		return nil, err
	}

	// The facts predate the failed round. Hosts that were lost are left out, because dialing them takes long.
	before := w.apply.Change(w.Session)
	connected := map[string]bool{}
	for name := range before.Hosts {
		connected[name] = true
	}
	gathering, cancel := context.WithTimeout(ctx, rollbackCheckTime)
	defer cancel()
	err = w.Fleet().GatherFactsOf(gathering, connected)
	if err != nil && before.UpgradesMinor() { // a host that did not answer may have ended the emulation
		return nil, err
	}
	return r, r.CheckUndo(w.apply.Change(w.Session))
}

// reopensQuickly reports whether a second session could connect without dialing a lost host, and without prompts.
func (f *clusterFlags) reopensQuickly(w *clusterSession) bool {
	_, missing := w.Facts()
	return len(missing) <= len(w.Fleet().Skipped()) && f.login != nil && !w.dialer.NeedsTouch()
}

// previewRollback plans the rollback of a failed apply, whose session is closed, and returns the refusal of that plan.
// It prints nothing. If it gets no plan in time, it returns nil.
func (f *clusterFlags) previewRollback(ctx context.Context, failed *clusterSession, in input, r *rollback.Target,
) error {
	ctx, cancel := context.WithTimeout(ctx, rollbackCheckTime)
	defer cancel()
	quiet := &cobra.Command{}
	quiet.SetContext(context.WithValue(ctx, warningLogKey{}, &warningLog{stderr: io.Discard}))
	quiet.SetErr(io.Discard)
	planner := clusterFlags{deps: f.deps, store: f.store, login: f.login, bundle: requiredBundle, inputs: f.inputs,
		skipped: failed.Fleet().Skipped()}
	planner.returnTo(r, failed.spec)

	w, err := planner.open(quiet, input{name: in.file(), dir: in.dir, content: r.File}, "plan")
	if err != nil {
		return nil
	}
	defer w.Close()
	p, err := w.Plan(ctx, w.apply)
	if err != nil || ctx.Err() != nil {
		return nil
	}
	return r.CheckPlan(w.apply.Change(w.Session), r.Log, p)
}

// rollBackFailure rolls a failed apply back without a prompt, and adds the outcome to its error.
func rollBackFailure(c *cobra.Command, f clusterFlags, in input, r *rollback.Target, full bool, cause error) error {
	f.rollbackOnFailure = false
	f.kubernetes = ""
	f.allow = condition.Allowed{}
	f.consent.yes = true
	f.lockTimeout = max(f.lockTimeout, 30*time.Second) // the agents of the failed apply may still be exiting
	switch err := rollBack(c, f, in, r, full); {
	case err == nil:
		return fmt.Errorf("%w\nThe cluster was rolled back to %s, and is healthy", cause, r)
	case engine.LeftHealthy(err):
		return fmt.Errorf("%w\nThe cluster was rolled back to %s: %w", cause, r, err)
	default:
		return failedError{fmt.Errorf("%w\nThe rollback to %s failed too: %w", cause, r, err)}
	}
}
