package cli

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/aymanbagabas/go-udiff"
	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// nodeEdit implements the commands that edit the cluster file and optionally apply it.
type nodeEdit struct {
	f           *clusterFlags
	file        *string
	apply, full bool
	showsPlan   bool // showsPlan is true if the command shows the plan when --apply is not given.
}

// These constants tell report.Edit whether to print the commands to run next.
const (
	withNextSteps    = true
	withoutNextSteps = false
)

func newNodeEdit(deps dependencies, file *string) *nodeEdit {
	return &nodeEdit{f: &clusterFlags{deps: deps, lockFirst: true, changes: true, bundle: requiredBundle,
		inputs: cluster.Selection{Required: cluster.AllInputs}}, file: file}
}

// addFlags adds --apply to an editing command, with the flags that planning and applying need.
func (e *nodeEdit) addFlags(c *cobra.Command) {
	c.Flags().BoolVar(&e.apply, "apply", false,
		"also run \"kubewright apply\"; the file stays changed even if apply fails or you decline it")
	c.Flags().BoolVarP(&e.f.consent.yes, "yes", "y", false, "with --apply: do not ask for confirmation")
	fullUsage := "show whole diffs, notes and bookkeeping"
	if !e.showsPlan {
		fullUsage = "with --apply: " + fullUsage
	}
	c.Flags().BoolVar(&e.full, "full", false, fullUsage)
	e.f.addCommonFlags(c, outputShorthand)
	e.f.addExclude(c)
	e.f.addClusterName(c)
	e.f.addLockTimeout(c)
}

// run edits the cluster file with a callback, prints the diff, and applies the file if --apply is set. It treats the
// callback's errors as usage errors.
func (e *nodeEdit) run(c *cobra.Command, change func(file string, content []byte) ([]byte, error)) error {
	return e.edit(c, func(in input) ([]byte, error) {
		content, err := change(in.name, in.content)
		if err != nil {
			return nil, cmdline.Usage(err)
		}
		return content, nil
	})
}

// edit replaces the cluster file with the result of change, prints the diff, and then applies or plans the file if the
// command asks for that. Unlike nodeEdit.run, it does not turn the errors of change into usage errors.
func (e *nodeEdit) edit(c *cobra.Command, change func(input) ([]byte, error)) error {
	if err := e.checkFlags(); err != nil {
		return err
	}
	in, err := readInput(c, []string{*e.file}, clusterFileOnly)
	if err != nil {
		return err
	}
	if e.apply && !e.f.consent.yes {
		if err := requireInteractive(c, e.f.output); err != nil {
			return err
		}
	}

	content, err := change(in)
	if err != nil {
		return err
	}
	in, edited, err := saveEdit(in, content)
	if err != nil {
		return err
	}

	switch {
	case e.apply:
		return e.showAndApply(c, in, edited)
	case e.showsPlan:
		return e.showWithPlan(c, in, edited)
	case e.f.output == "text":
		return report.Edit(c.OutOrStdout(), edited, withNextSteps, fileArgument(in.name))
	default:
		return printJSON(c, edited)
	}
}

// checkFlags returns a usage error if the flags do not fit together.
func (e *nodeEdit) checkFlags() error {
	if *e.file == "-" {
		return cmdline.Usagef("--file -: cannot edit standard input; specify a file")
	}
	if err := cmdline.CheckOutput(e.f.output); err != nil {
		return err
	}

	if e.f.consent.yes && !e.apply {
		return cmdline.Usagef("--yes requires --apply")
	}
	if e.f.exclude != nil && !e.apply && !e.showsPlan {
		return cmdline.Usagef("--exclude requires --apply")
	}
	if e.f.consent.name != "" && !e.f.consent.yes {
		return cmdline.Usagef("--cluster requires --apply and --yes")
	}
	return nil
}

// saveEdit writes new content to the cluster file, unless its text is unchanged. It returns the updated input, and the
// diff with chart values masked.
//
// The argument content and in.content hold the cluster file together with the files that it includes, whereas in.raw
// holds the bytes of the cluster file on disk.
func saveEdit(in input, content []byte) (input, report.EditResult, error) {
	raw := in.raw
	if !bytes.Equal(content, in.content) {
		raw = clusterfile.OnDisk(in.raw, content)
	}

	before := v1alpha1.Text(in.raw)
	after := v1alpha1.Text(raw)
	edited := report.EditResult{File: in.name, Changed: before != after,
		Diff: udiff.Unified(in.name, in.name, redact.MaskChartValues(before), redact.MaskChartValues(after))}
	if edited.Changed {
		if err := replaceFile(in.name, raw); err != nil {
			return in, edited, fmt.Errorf("cannot write %s (the file is unchanged): %w", in.name, err)
		}
	}

	in.raw = raw
	in.content = content
	return in, edited, nil
}

// showAndApply prints the diff and applies the file. JSON output has only the events of the apply.
func (e *nodeEdit) showAndApply(c *cobra.Command, in input, edited report.EditResult) error {
	if e.f.output == "text" {
		if err := report.Edit(c.OutOrStdout(), edited, withoutNextSteps, fileArgument(in.name)); err != nil {
			return err
		}
	}
	return apply(c, e.f, in, e.full)
}

// showWithPlan prints the diff and then the plan. The diff is printed even if planning fails.
func (e *nodeEdit) showWithPlan(c *cobra.Command, in input, edited report.EditResult) error {
	out := c.OutOrStdout()
	if e.f.output == "json" {
		p, err := e.plan(c, in)
		if err == nil {
			warningsOf(c).add(p.Warnings()...)
			edited.Plan = report.PlanJSON(p)
			err = checkComplete(p)
		}
		return errors.Join(printJSON(c, edited), err)
	}
	if err := report.Edit(out, edited, withoutNextSteps, fileArgument(in.name)); err != nil {
		return err
	}

	p, err := e.plan(c, in)
	if err != nil {
		return err
	}
	if err := errors.Join(report.Plan(out, p, e.full), checkComplete(p)); err != nil {
		return err
	}
	if p.Empty() { // there is nothing to apply
		return nil
	}
	_, err = fmt.Fprintf(out, "\nNo hosts were changed. Next, run: kubewright apply%s\n", fileArgument(in.name))
	return err
}

// plan computes the plan without taking locks or recording a run.
func (e *nodeEdit) plan(c *cobra.Command, in input) (*plan.Plan, error) {
	f := *e.f
	f.changes = false
	f.lockFirst = false
	f.fetchCharts = true
	session, err := f.open(c, in, "plan")
	if err != nil {
		return nil, failedError{fmt.Errorf("%s was updated, but planning failed: %w", in.name, err)}
	}
	defer session.Close()
	return session.Plan(c.Context(), session.apply)
}

// replaceFile atomically replaces a file and preserves its permissions. If path is a symlink, it replaces the target.
func replaceFile(path string, content []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	return renameio.WriteFile(path, content, 0o644, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithExistingPermissions())
}
