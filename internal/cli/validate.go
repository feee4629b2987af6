package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func newValidate() *cobra.Command {
	var output string
	c := &cobra.Command{
		Use:   "validate [FILE]",
		Short: "Say what is wrong with a cluster file",
		Long: `Reads a cluster file, cluster.yaml by default, and says all that is wrong with it at once, each with line and column, the reason and the
expected form. Of what has no effect it warns. It looks at the file alone and touches nothing. Exits with 2 if anything is wrong.`,
		Example: "  kubewright validate\n  kubewright validate prod.yaml --output json\n" +
			"  generate | kubewright validate -",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if output != "text" && output != "json" {
				return usageError{fmt.Errorf("--output %q: expected text or json", output)}
			}
			in, err := readInput(c, args, false)
			if err != nil {
				return err
			}
			cluster, warnings, err := v1alpha1.ParseWithWarnings(in.name, in.content)
			var invalid v1alpha1.InvalidError
			if err != nil && !errors.As(err, &invalid) {
				return err
			}
			if output == "json" {
				problems := invalid.Problems
				if problems == nil {
					problems = []v1alpha1.Problem{}
				}
				if warnings == nil {
					warnings = []v1alpha1.Problem{}
				}
				if err := writeJSON(c.OutOrStdout(), map[string]any{"file": in.name, "problems": problems,
					"warnings": warnings}); err != nil {
					return err
				}
				if len(problems) > 0 {
					return exitError{exitUsage}
				}
				return nil
			}
			warn(c, warnings)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s: cluster %s, %s\n", in.name, cluster.Name,
				count(len(cluster.Hosts), "host"))
			return err
		},
	}
	c.Flags().StringVarP(&output, "output", "o", "text", "text, or json on standard output")
	return c
}

// warn says what has no effect in a cluster file.
func warn(c *cobra.Command, warnings []v1alpha1.Problem) {
	for _, w := range warnings {
		fmt.Fprintln(c.ErrOrStderr(), "Warning:", w)
	}
}
