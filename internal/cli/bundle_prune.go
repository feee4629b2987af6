package cli

import (
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/ui/prompt"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundlePrune(f *bundleFlags) *cobra.Command {
	var platform string
	var collections []string
	var yes, dryRun bool
	c := &cobra.Command{
		Use:   "prune [VERSION…]",
		Short: "Remove unused data, and optionally bundles, from the store",
		Long: `Removes data that no bundle uses: parts of replaced bundles, parts of unfinished builds, and files
left by interrupted commands. With VERSION, it also removes that bundle and any data that only that bundle uses.

It keeps collections unless --collection names them. It removes charts that plan and apply have cached and that no
collection has; they are fetched again when needed.

It shows what it will remove and asks for confirmation. If another command is writing to the store, it waits for
that command to finish.`,
		Example: "  kubewright bundle prune\n  kubewright bundle prune v1.36.4\n  kubewright bundle prune --dry-run",
		RunE: func(c *cobra.Command, versions []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}

			unneeded, err := store.Unneeded(bundleIDs(versions, platform, collections)...)
			if err != nil {
				return err
			}
			if dryRun || unneeded.Empty() {
				return f.printUnneeded(c.OutOrStdout(), unneeded, "would be removed")
			}

			if !yes {
				if err := f.confirmPrune(c, unneeded); err != nil {
					return err
				}
			}

			removed, err := store.Prune(c.Context(), unneeded)
			if err != nil {
				return err
			}
			return f.printUnneeded(c.OutOrStdout(), removed, "removed")
		},
	}

	platformFlag(c, &platform)
	c.Flags().StringSliceVar(&collections, "collection", nil, "also remove the collection of this `cluster`")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be removed")
	return c
}

// bundleIDs returns the IDs of the given versions' bundles for a platform, followed by those of the collections.
func bundleIDs(versions []string, platform string, collections []string) []bundle.BundleID {
	var ids []bundle.BundleID
	for _, version := range versions {
		ids = append(ids, bundle.BundleID{Kubernetes: withVersionPrefix(version), Platform: platform})
	}
	for _, name := range collections {
		ids = append(ids, bundle.BundleID{Collection: name})
	}
	return ids
}

// confirmPrune shows what will be removed, and returns an error unless the user confirms it.
func (f *bundleFlags) confirmPrune(c *cobra.Command, unneeded *bundle.Unneeded) error {
	if err := f.printUnneeded(c.ErrOrStderr(), unneeded, "will be removed"); err != nil {
		return err
	}
	err := ask(c, "Remove this data?", errors.New("nothing was removed"))
	if errors.Is(err, prompt.ErrNonInteractive) {
		return cmdline.Usagef("%w: pass --yes, or --dry-run to preview", err)
	}
	return err
}

func (f *bundleFlags) printUnneeded(w io.Writer, u *bundle.Unneeded, what string) error {
	if f.output == "json" {
		return report.JSON(w, u)
	}
	return report.Unneeded(w, u, what)
}
