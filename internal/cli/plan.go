package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/kubewright/kubewright/internal/plan"
)

// shownLines of each file that changes are shown unless all are asked for.
const shownLines = 12

func newPlan(components Components) *cobra.Command {
	f := &clusterFlags{components: components}
	var detailed, full bool
	var out string
	c := &cobra.Command{
		Use:   "plan [FILE]",
		Short: "Preview what apply would change",
		Long: `Connects to all hosts of a cluster file, cluster.yaml by default, compares them with the file, and shows
the difference by host and step: changed lines of files, what restarts and why, what is unknown. It takes no locks and
changes no configuration; the agent's binary stays in /var/lib/kubewright/agent.

Where it is refused for what would be lost, it says so, and whether "kubewright apply --force" overrides that; with
--force here it shows what that would do.

With --to it shows the upgrade to another version of Kubernetes, as if the cluster file named that one.

With --out the plan is saved, to be executed by "kubewright apply FILE" until it is stale. -o json is short for
--output json, and -o with any other name for --out.

Exits with 0 if the plan could be made, 1 if something blocks it: an unreachable host, something unknown. With
--detailed-exitcode it exits with 0 if there is nothing to do, 1 on errors, 2 if there is something to do.`,
		Example: "  kubewright plan\n  kubewright plan prod.yaml --full\n" +
			"  kubewright plan --out changes.plan && kubewright apply changes.plan\n" +
			"  kubewright plan --detailed-exitcode --output json\n  kubewright plan --force\n" +
			"  kubewright plan --to v1.37.3",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if detailed {
				// 2 says that there is something to do, and nothing else.
				defer func() {
					if err != nil && !errors.As(err, &exitError{}) {
						err = failedError{err}
					}
				}()
			}
			in, err := readInput(c, args, false)
			if err != nil {
				return err
			}
			w, err := f.open(c, in, "plan")
			if err != nil {
				return err
			}
			defer w.Close()
			p, err := w.Plan(c.Context())
			if err != nil {
				return err
			}
			w.Close()
			if f.output == "json" {
				err = writeJSON(c.OutOrStdout(), planJSON(p))
			} else {
				err = showPlan(c, p, full)
			}
			if err != nil {
				return err
			}
			if err := checkComplete(p); err != nil {
				return err
			}
			if out != "" {
				if err := savePlan(p, w.saved, out); err != nil {
					return err
				}
				force := ""
				if len(p.Overridden()) > 0 {
					force = " --force"
				}
				fmt.Fprintf(c.ErrOrStderr(), "Saved. Execute it with: kubewright apply %s%s\n", out, force)
			}
			if detailed && !p.Empty() {
				return exitError{exitUsage}
			}
			return nil
		},
	}
	f.add(c, "")
	c.Flags().StringVar(&out, "out", "", "save the plan in this `file`")
	addOutOrOutput(c)
	c.Flags().BoolVar(&detailed, "detailed-exitcode", false, "exit with 2 if there is something to do")
	c.Flags().BoolVar(&f.force, "force", false,
		"override refusals that say what is lost by that, as \"kubewright apply --force\" would")
	c.Flags().StringVar(&f.to, "to", "",
		"show the upgrade to this version of Kubernetes; apply makes it when kubernetesVersion in the cluster file "+
			"says so")
	c.MarkFlagsMutuallyExclusive("to", "out") // what is applied is in the file
	c.MarkFlagsMutuallyExclusive("to", "kubernetes")
	c.Flags().BoolVar(&full, "full", false, "show all lines of files that change")
	return c
}

// addOutOrOutput adds -o, which is the format on other commands and was released as the file on this one.
func addOutOrOutput(c *cobra.Command) {
	c.Flags().FuncP("o", "o", "", func(value string) error {
		if value == "json" {
			return c.Flags().Set("output", value)
		}
		return c.Flags().Set("out", value)
	})
	c.Flag("o").Hidden = true
}

// checkComplete fails for a plan that something blocks.
func checkComplete(p *plan.Plan) error {
	if n := p.Counts(); len(p.Missing) > 0 || n.Unknown > 0 || n.Blocked > 0 || p.Blocked() {
		return errors.New("the plan is incomplete: see above what blocks it")
	}
	return nil
}

// planJSON is a plan for JSON output. Of each problem it says whether it blocks, which other findings say nothing of.
func planJSON(p *plan.Plan) any {
	type problem struct {
		plan.Finding
		Blocks bool `json:"blocks"`
	}
	var problems []problem
	for _, f := range p.Problems {
		problems = append(problems, problem{f, f.Blocks})
	}
	return struct {
		*plan.Plan
		Problems []problem   `json:"problems,omitempty"`
		Counts   plan.Counts `json:"counts"`
		Digest   string      `json:"digest"`
	}{p, problems, p.Counts(), p.Digest()}
}

func showPlan(c *cobra.Command, p *plan.Plan, full bool) error {
	o := plan.TextOptions{Lines: shownLines, Columns: 80, Rows: 24} // of a log, which is read from its end, too
	if full {
		o.Lines, o.Notes = 0, true
	}
	if file, ok := c.OutOrStdout().(*os.File); ok && term.IsTerminal(int(file.Fd())) {
		o.Color = os.Getenv("NO_COLOR") == ""
		// a serial line does not know
		if width, height, err := term.GetSize(int(file.Fd())); err == nil && width > 0 && height > 0 {
			o.Columns, o.Rows = width, height
		}
	}
	return p.Text(c.OutOrStdout(), o)
}

// savePlan writes a plan for apply, for its owner's eyes: the cluster file may say more than others should know.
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

// errStale is that a saved plan is not what would be done now.
var errStale = errors.New(
	"the plan is stale: the cluster is not as it was when it was made, so it is not executed; plan again with " +
		"\"kubewright plan\"")

// checkSaved refuses a plan that is not the one that was saved.
func checkSaved(p *plan.Plan, s *plan.Saved) error {
	if s != nil && p.Digest() != s.Digest {
		return errStale
	}
	return nil
}
