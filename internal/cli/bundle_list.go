package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleList(f *bundleFlags) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the bundles in the store",
		Example: "  kubewright bundle list\n  kubewright bundle list --output json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			list, damaged := store.List(c.Context())
			if f.output == "json" {
				if list == nil {
					list = []*bundle.Bundle{}
				}
				if err := report.JSON(c.OutOrStdout(), list); err != nil {
					return err
				}
				return damaged
			}
			if len(list) == 0 && damaged == nil {
				fmt.Fprintf(c.ErrOrStderr(), "No bundles in %s. Get one with %s, or build or import one.\n",
					store.Dir(), store.Request())
				return nil
			}
			if err := report.Bundles(c.OutOrStdout(), list); err != nil {
				return err
			}
			return damaged
		},
	}
}
