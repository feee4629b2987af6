package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleList(f *bundleFlags) *cobra.Command {
	var onlyCollections bool
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the bundles and collections in the store",
		Example: "  kubewright bundle list\n  kubewright bundle list --output json",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			// Print all that is readable first, and return the errors about the rest afterwards.
			collections, collectionsErr := store.Collections(c.Context())
			switch {
			case onlyCollections && f.output == "json":
				return errors.Join(printJSON(c, collections), collectionsErr)
			case onlyCollections:
				return errors.Join(report.Collections(c.OutOrStdout(), collections), collectionsErr)
			case f.output == "json":
				return listBundlesAsJSON(c, store)
			}

			bundles, bundlesErr := store.List(c.Context())
			if len(bundles) == 0 && bundlesErr == nil {
				fmt.Fprintf(c.ErrOrStderr(), "No bundles in %s. Get one with %s, or build or import one.\n",
					store.Dir(), store.Request())
			} else if err := report.Bundles(c.OutOrStdout(), bundles); err != nil {
				return err
			}
			if len(collections) > 0 {
				fmt.Fprintln(c.OutOrStdout())
				err = report.Collections(c.OutOrStdout(), collections)
			}
			return errors.Join(err, bundlesErr, collectionsErr)
		},
	}
	c.Flags().BoolVar(&onlyCollections, "collected", false,
		"list only collections; with --output json, also their contents")
	return addWithWarnings(c)
}

// listBundlesAsJSON prints the readable bundles, and then returns an error about the damaged ones.
func listBundlesAsJSON(c *cobra.Command, store *bundle.Store) error {
	list, damaged := store.List(c.Context())
	if list == nil {
		list = []*bundle.Bundle{}
	}
	if err := printJSON(c, list); err != nil {
		return err
	}
	return damaged
}
