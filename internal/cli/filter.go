package cli

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/redact"
)

type filterKey struct{}

// runFiltered runs a command line. Its standard output, standard error and final error all pass one filter, so a
// command prints without regard for secrets or control characters.
func runFiltered(ctx context.Context, root *cobra.Command) error {
	filter := &redact.Filter{}
	stdout := filter.Writer(root.OutOrStdout())
	stderr := filter.Writer(root.ErrOrStderr())
	root.SetOut(stdout)
	root.SetErr(stderr)

	err := root.ExecuteContext(context.WithValue(ctx, filterKey{}, filter))
	return filter.Error(errors.Join(err, stdout.Flush(), stderr.Flush()))
}

// filterOf returns the filter of a running command's output.
func filterOf(c *cobra.Command) *redact.Filter {
	if filter, found := c.Context().Value(filterKey{}).(*redact.Filter); found {
		return filter
	}
	return &redact.Filter{} // a test runs the command without runFiltered
}

// hideSecretsOf makes a command's output hide the secrets that are written in a cluster file.
func hideSecretsOf(c *cobra.Command, content []byte) {
	for _, part := range v1alpha1.SplitParts(content) {
		filterOf(c).AddClusterFile(v1alpha1.Text(part.Content))
	}
}

// printVerbatim turns the filter off for the standard output of a command whose result is a credential, a file, or the
// output of the user's own command.
func printVerbatim(c *cobra.Command) { c.SetOut(redact.Verbatim(c.OutOrStdout())) }
