package cli

import (
	"github.com/spf13/cobra"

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
it also lists every blob and the reason for each version.

If the store has the version for several platforms, it shows linux/amd64 unless you pass --platform.`,
		Example: "  kubewright bundle show v1.37.3\n  kubewright bundle show v1.37.3 --output json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}

			version := ""
			if len(args) > 0 {
				version = args[0]
			}
			b, err := findBundle(c, store, version, platform)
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
