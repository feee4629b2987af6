package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// planFlags holds the flags that only "kubewright plan" has.
type planFlags struct {
	out              string
	full             bool
	detailedExitCode bool
}

func newPlan(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, fetchCharts: true, bundle: requiredBundle,
		inputs: cluster.Selection{Required: cluster.AllInputs}}
	flags := &planFlags{}
	c := &cobra.Command{
		Use:   "plan [FILE]",
		Short: "Preview what apply would change",
		Long: `Connects to all hosts in the cluster file (default cluster.yaml), compares them with the file, and
shows the changes by host and step: file diffs, restarts and their reasons, and anything that could not be
determined. It takes no locks and changes no configuration, but leaves the agent binary in
/var/lib/kubewright/agent.

If a change is refused, the plan states whether "kubewright apply --allow REASON" can override the refusal. To preview
the result, pass the same flag.

With --to, it previews an upgrade, as if the cluster file specified that Kubernetes version.

With --out, it saves the plan. "kubewright apply FILE" runs a saved plan unless it has become stale. -o with text,
json or markdown is short for --output, and -o with a file name is short for --out.

With --output markdown, it prints a comment for a pull request. Planning runs the commands in the cluster file, such as
passwordCommand, so plan only branches that you trust.

Exits with 0 if the plan is complete, and with 1 if something blocks it, such as an unreachable host. With
--detailed-exitcode, it exits with 0 if there are no changes, 1 on errors, and 2 if changes are pending.`,
		Example: "  kubewright plan\n  kubewright plan prod.yaml --full\n" +
			"  kubewright plan --out changes.plan && kubewright apply changes.plan\n" +
			"  kubewright plan --detailed-exitcode --output json\n  kubewright plan --allow MassRemoval\n" +
			"  kubewright plan --to v1.37.3",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return flags.run(c, f, args) },
	}

	f.addCommonFlags(c, noShorthand) // addOutOrOutput adds -o below
	c.Flag("output").Usage = "output format: text, json or markdown"
	completeFlag(c, "output", "text", "json", "markdown")
	c.Flags().StringVar(&flags.out, "out", "", "save the plan to this `file`")
	addOutOrOutput(c)
	c.Flags().BoolVar(&flags.detailedExitCode, "detailed-exitcode", false, "exit with 2 if changes are pending")
	f.addAllow(c)
	f.addLimit(c)
	f.addExclude(c)
	c.Flags().StringVar(&f.upgradeTo, "to", "",
		"preview an upgrade to this Kubernetes version; to perform it, set kubernetesVersion and apply")
	c.MarkFlagsMutuallyExclusive("to", "out") // a saved plan must match the cluster file
	c.MarkFlagsMutuallyExclusive("to", "kubernetes")
	c.Flags().BoolVar(&flags.full, "full", false, "show whole diffs, notes and bookkeeping")
	return c
}

// run computes the plan, prints it, and saves it if --out is given.
func (flags *planFlags) run(c *cobra.Command, f *clusterFlags, args []string) error {
	if err := checkOverwrite(flags.out, otherContent); err != nil {
		return err
	}

	format := f.output
	switch format {
	case "", "text", "json": // the session supports these formats itself
	case "markdown":
		f.output = "text" // for progress messages
	default:
		return cmdline.Usagef("--output %q: expected text, json or markdown", format)
	}

	session, err := f.openFile(c, args, "plan")
	if err != nil {
		return err
	}
	defer session.Close()

	p, err := session.Plan(c.Context(), session.apply)
	if err != nil {
		return err
	}
	// Check whether the plan is complete, apart from manifests and charts. The advice on excluding unhealthy workers
	// needs the open session, so build the error now, and return it after the plan is printed.
	incompleteErr := session.withSkipAdvice(checkComplete(p.WithoutApplications()), p)
	session.view.Plan(p)
	session.Close() // end the progress display before printing
	if err := printPlan(c, session.cluster.Name, p, format, flags.full); err != nil {
		return err
	}
	if incompleteErr != nil {
		return incompleteErr
	}

	if flags.out != "" {
		session.saved.Limit = session.apply.Limit
		if err := savePlan(p, session.saved, flags.out); err != nil {
			return err
		}
		fmt.Fprintf(c.ErrOrStderr(), "Plan saved. To apply it, run: kubewright apply %s%s\n", flags.out, allowFlags(p))
	}

	// Check the manifests and charts only now, because a broken one must not prevent saving the plan.
	if err := checkComplete(p); err != nil {
		return err
	}
	if flags.detailedExitCode && !p.Empty() {
		return cmdline.ExitError{Code: exitUsage} // with --detailed-exitcode, 2 means that changes are pending
	}
	return nil
}

// printPlan prints a plan as JSON, as Markdown for a pull request comment, or else as text. If full is true, Markdown
// and text show whole diffs.
func printPlan(c *cobra.Command, cluster string, p *plan.Plan, format string, full bool) error {
	switch format {
	case "json":
		warningsOf(c).add(p.Warnings()...)
		return printJSON(c, report.PlanJSON(p))
	case "markdown":
		text, err := report.PlanMarkdown(cluster, p, warningsOf(c).all(), full)
		if err != nil {
			return err
		}
		if len(text) > report.MaxComment {
			warningsOf(c).warn("the plan has too many warnings and removals for one comment; attach it as a file")
		}
		_, err = fmt.Fprint(c.OutOrStdout(), text)
		return err
	}
	return report.Plan(c.OutOrStdout(), p, full)
}

// reserveDetailedExitCode makes usage errors exit with 1 if --detailed-exitcode is given, because 2 must then mean only
// "changes are pending".
func reserveDetailedExitCode(c *cobra.Command) {
	detailed := c.Flag("detailed-exitcode")
	if detailed == nil {
		return
	}

	wrap := func(step func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
		return func(c *cobra.Command, args []string) error {
			err := step(c, args)
			if err != nil && detailed.Value.String() == "true" && !errors.As(err, &cmdline.ExitError{}) {
				return failedError{err}
			}
			return err
		}
	}
	c.Args = wrap(c.Args)
	c.RunE = wrap(c.RunE)
}

// addOutOrOutput adds -o. One of plan's formats selects that format, and any other value names the output file.
func addOutOrOutput(c *cobra.Command) {
	c.Flags().FuncP("o", "o", "", func(value string) error {
		if value == "text" || value == "json" || value == "markdown" {
			return c.Flags().Set("output", value)
		}
		return c.Flags().Set("out", value)
	})
	c.Flag("o").Hidden = true
}

// checkComplete returns an error if the plan is blocked or incomplete.
func checkComplete(p *plan.Plan) error {
	switch {
	case p.WithoutApplications().Incomplete():
		return errors.New("the plan is incomplete: fix the problems shown above")
	case p.Incomplete():
		return errors.New("the plan is incomplete for some manifests or charts: fix the problems shown above. They " +
			"do not keep apply from changing the cluster itself")
	}
	return nil
}

// savePlan writes a plan for apply. Only the owner can read it, because it contains the cluster file, which may be
// sensitive.
func savePlan(p *plan.Plan, s plan.Saved, file string) error {
	s, err := p.Save(s)
	if err != nil {
		return err
	}
	b, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return writePrivate(file, append(bytes.TrimSpace(b), '\n'))
}

// errStale means that a saved plan no longer matches the current plan.
var errStale = errors.New("the plan is stale and was not applied: the cluster or Kubewright has changed since it " +
	"was saved; run \"kubewright plan\" again")

// checkSaved returns errStale if the current plan differs from the saved plan. It returns nil if there is no saved
// plan.
func checkSaved(p *plan.Plan, s *plan.Saved) error {
	if s != nil && p.Digest() != s.Digest {
		return errStale
	}
	return nil
}
