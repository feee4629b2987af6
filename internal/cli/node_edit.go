package cli

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/aymanbagabas/go-udiff"
	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/ui"
)

// nodeEdit is a command that changes a cluster file, and may go on with apply.
type nodeEdit struct {
	f                *clusterFlags
	file             *string
	apply, yes, full bool
	plans            bool // without --apply it shows the plan
}

func newNodeEdit(components Components, file *string) *nodeEdit {
	return &nodeEdit{f: &clusterFlags{components: components, lockFirst: true}, file: file}
}

func (e *nodeEdit) add(c *cobra.Command) {
	c.Flags().BoolVar(&e.apply, "apply", false,
		"go on with what \"kubewright apply\" does; the file stays changed if that is declined, or fails")
	c.Flags().BoolVarP(&e.yes, "yes", "y", false, "with --apply: do not ask")
	full := "show all lines of files that change"
	if !e.plans {
		full = "with --apply: " + full
	}
	c.Flags().BoolVar(&e.full, "full", false, full)
	e.f.add(c, "o")
	e.f.addLockTimeout(c)
}

// edited is what was done to a cluster file, for JSON output.
type edited struct {
	File    string `json:"file"`
	Changed bool   `json:"changed"`
	// Diff is what was changed, in the unified form.
	Diff string `json:"diff,omitempty"`
	// Plan is what "kubewright plan" prints, of commands that show it.
	Plan any `json:"plan,omitempty"`
}

// run changes the file, says how, and applies it if that is wanted.
func (e *nodeEdit) run(c *cobra.Command, change func(file string, content []byte) ([]byte, error)) error {
	return e.edit(c, func(in input) ([]byte, error) {
		content, err := change(in.name, in.content)
		if err != nil {
			return nil, usageError{err}
		}
		return content, nil
	})
}

// edit is run for a change that can fail for other reasons than the command line.
func (e *nodeEdit) edit(c *cobra.Command, change func(input) ([]byte, error)) error {
	switch {
	case *e.file == "-":
		return usageError{errors.New("--file -: expected a file that can be changed")}
	case e.f.output != "text" && e.f.output != "json":
		return usageError{fmt.Errorf("--output %q: expected text or json", e.f.output)}
	case e.yes && !e.apply:
		return usageError{errors.New("--yes is for --apply: nothing else is asked")}
	}
	in, err := readInput(c, []string{*e.file}, false)
	if err != nil {
		return err
	}
	if e.apply && !e.yes {
		if err := mayAsk(c, e.f.output); err != nil {
			return err
		}
	}
	content, err := change(in)
	if err != nil {
		return err
	}
	before, _ := v1alpha1.Text(in.content)
	after, _ := v1alpha1.Text(content)
	done := edited{File: in.name, Diff: udiff.Unified(in.name, in.name, before, after)}
	if done.Changed = done.Diff != ""; done.Changed {
		if err := replaceFile(in.name, content); err != nil {
			return fmt.Errorf("writing %s, which is unchanged: %w", in.name, err)
		}
	}
	in.content = content
	switch {
	case e.plans && !e.apply:
		return e.showWithPlan(c, in, done)
	case e.f.output == "text":
		err = showEdited(c.OutOrStdout(), done, !e.apply)
	case !e.apply:
		err = writeJSON(c.OutOrStdout(), done)
	}
	if err != nil || !e.apply {
		return err
	}
	return apply(c, e.f, in, typedName{yes: e.yes}, e.full)
}

// showWithPlan shows what was changed, even if no plan can be made, and then the plan.
func (e *nodeEdit) showWithPlan(c *cobra.Command, in input, done edited) error {
	out := c.OutOrStdout()
	if e.f.output == "json" {
		p, err := e.plan(c, in)
		if err == nil {
			done.Plan, err = planJSON(p), checkComplete(p)
		}
		return errors.Join(writeJSON(out, done), err)
	}
	if err := showEdited(out, done, false); err != nil {
		return err
	}
	p, err := e.plan(c, in)
	if err != nil {
		return err
	}
	if err := errors.Join(showPlan(c, p, e.full), checkComplete(p)); err != nil || p.Empty() {
		return err
	}
	_, err = fmt.Fprintf(out, "\nNothing was done on hosts. Now: kubewright apply%s\n", unlessDefault(in.name))
	return err
}

// plan makes the plan, without locks and without a record of a run.
func (e *nodeEdit) plan(c *cobra.Command, in input) (*plan.Plan, error) {
	f := *e.f
	f.changes, f.lockFirst = false, false
	w, err := f.open(c, in, "plan")
	if err != nil {
		return nil, failedError{fmt.Errorf("%s has the change, but no plan can be made: %w", in.name, err)}
	}
	defer w.Close()
	return w.Plan(c.Context())
}

// showEdited shows what was changed, and what to do next.
func showEdited(out io.Writer, e edited, next bool) error {
	text := e.Diff
	if !e.Changed {
		text = e.File + " says so already.\n"
	}
	if next {
		file := ""
		if e.File != clusterFile {
			file = " " + e.File
		}
		text += fmt.Sprintf("Nothing was done on hosts. Now: kubewright plan%s, kubewright apply%s\n", file, file)
	}
	_, err := io.WriteString(out, ui.Printable(text))
	return err
}

// replaceFile replaces a file of the user's at once, with the permissions that it has: whatever happens, it is the old
// one or the new one. Where a link stands, what it leads to is replaced.
func replaceFile(path string, content []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	return renameio.WriteFile(path, content, 0o644, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithExistingPermissions())
}
