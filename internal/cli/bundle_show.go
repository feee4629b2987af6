package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleShow(f *bundleFlags) *cobra.Command {
	var platform string
	var packages bool
	c := &cobra.Command{
		Use:   "show [VERSION]",
		Short: "Show the contents of a bundle",
		Long: `Lists the container images, binaries and operating system packages in a bundle, with their
versions, sizes, licenses and sources. Without VERSION, it shows the newest bundle in the store. With --output json,
it also lists every blob and the reason for each version.`,
		Example: "  kubewright bundle show v1.37.3\n  kubewright bundle show v1.37.3 --output json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			b, err := findBundle(c.Context(), store, args, platform)
			if err != nil {
				return err
			}
			if f.output == "json" {
				return report.JSON(c.OutOrStdout(), b)
			}
			return report.Bundle(c.OutOrStdout(), b, packages)
		},
	}
	platformFlag(c, &platform)
	c.Flags().BoolVar(&packages, "packages", false, "also list individual packages")
	return c
}

// findBundle returns the bundle whose version is given in args, or else the newest bundle.
func findBundle(ctx context.Context, store *bundle.Store, args []string, platform string) (*bundle.Bundle, error) {
	if len(args) > 0 {
		return store.Find(ctx, withVersionPrefix(args[0]), platform)
	}
	list, err := store.List(ctx)
	if err != nil {
		return nil, err // a partial list could make an older bundle look newest
	}
	for _, b := range list {
		if platform == "" || b.Platform == platform {
			return store.Find(ctx, b.Kubernetes, platform)
		}
	}
	missing := bundle.NotFoundError{Request: store.Request(), Dir: store.Dir()}
	missing.Request.Platform = platform
	return nil, missing
}
