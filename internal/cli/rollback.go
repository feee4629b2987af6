package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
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
directory. It is not changed: rollback shows how it differs, so that you can correct it.

A rollback never removes a host. It is refused if hosts, keys, container runtimes, manifests, charts or referenced
files have changed, or after a minor upgrade. Secrets and values files are not rolled back. It deletes data only
when it undoes an unfinished change of runtime: the new runtime's images, containers and volumes on that host.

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
	f.addAllowFor(c, condition.Regression)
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
	if revision == 0 && !r.Superseded() {
		advice := "No earlier file has worked"
		if n := r.Log.Previous(); n != 0 {
			advice = fmt.Sprintf(`To undo it, run "kubewright rollback%s --revision %d"`, repeatedFile(local.file()), n)
		}
		w.Close()
		warningsOf(c).warn(fmt.Sprintf("the cluster already has the last healthy file, %s. %s", r, advice))
	}
	return r, r.CheckFile(w.spec, local.dir)
}

// rollBack applies an earlier file in place of the local one, and then shows how they differ.
func rollBack(c *cobra.Command, f clusterFlags, local input, r *rollback.Target, full bool) error {
	spec, warnings, err := v1alpha1.ParseOn(workstation{local.dir}, local.file(), local.content)
	if err != nil {
		return err
	}
	warn(c, slices.DeleteFunc(warnings, isOutsideRollout)) // the local file's commands may run too
	f.rollback, f.local, f.kubernetes = r, spec, cmp.Or(f.kubernetes, r.Kubernetes())
	if f.output == "text" && !r.Current() {
		fmt.Fprintf(c.OutOrStdout(), "Rolling back to %s.\n", r)
	}
	err = apply(c, &f, input{name: local.file(), dir: local.dir, content: r.File}, full)
	if err == nil && !bytes.Equal(local.content, r.File) {
		warningsOf(c).warn(ui.Printable(fmt.Sprintf("%s still differs from the cluster. Correct it before the next "+
			"apply; %s prints the applied file.\n--- %s\n+++ %[1]s\n%[4]s", local.file(), recoverCommand(r, local), r,
			strings.Join(operation.MaskedDiff(r.File, local.content), "\n"))))
	}
	return err
}

func recoverCommand(r *rollback.Target, local input) string {
	flag := fmt.Sprint("--revision ", r.Revision)
	if r.Revision == 0 {
		flag = "--last-healthy"
	}
	return `"kubewright recover-config ` + flag + repeatedFile(local.file()) + `"`
}

// checkRollback refuses the first plan of a rollback, or of an apply that could not be rolled back as requested.
func (f *clusterFlags) checkRollback(ctx context.Context, w *clusterSession, p *plan.Plan) error {
	if f.rollback != nil {
		change := w.apply.Change(w.Session)
		for _, warning := range f.rollback.Warnings(change) {
			w.event(event.Event{Kind: event.Warning, Message: warning})
		}
		return f.rollback.CheckPlan(change, w.Revisions().Log(), p)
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

// possibleRollback returns the rollback that would undo the session's failed apply.
func possibleRollback(ctx context.Context, w *clusterSession) (*rollback.Target, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second) // a lost host must not delay the error
	defer cancel()
	if w.apply.Change(w.Session).UpgradesMinor() { // the failed round may have ended the emulation
		if err := w.Refresh(ctx); err != nil {
			return nil, err
		}
	}
	r, err := operation.FindRollback(ctx, w.Session, 0)
	if err != nil {
		return nil, err
	}
	return r, r.CheckUndo(w.apply.Change(w.Session))
}

// rollBackFailure rolls a failed apply back without a prompt, and adds the outcome to its error.
func rollBackFailure(c *cobra.Command, f clusterFlags, in input, r *rollback.Target, full bool, cause error) error {
	f.rollbackOnFailure, f.kubernetes, f.allow, f.consent.yes = false, "", condition.Allowed{}, true
	f.lockTimeout = max(f.lockTimeout, 30*time.Second) // the agents of the failed apply may still be exiting
	if err := rollBack(c, f, in, r, full); err != nil {
		return failedError{fmt.Errorf("%w\nThe rollback to %s failed too: %w", cause, r, err)}
	}
	return fmt.Errorf("%w\nThe cluster was rolled back to %s, and is healthy", cause, r)
}
