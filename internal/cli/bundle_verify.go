package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleVerify(f *bundleFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Verify the digests of everything in the store",
		Long: `Verifies every blob of every bundle and collection against its digest. It lists each missing or damaged
blob and the parts that need it, and exits with 1 if there are any.

It changes nothing. To repair the store, run "kubewright bundle build", "kubewright bundle pull", "kubewright
bundle collect" or "kubewright bundle import".`,
		Example: "  kubewright bundle verify",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}

			line := report.NewStatusLine(c.ErrOrStderr())
			verification, err := store.Verify(c.Context(), func(bytes int64) {
				line.Set(func() string { return "verifying, " + ui.Bytes(bytes) })
			})
			line.End()
			if err != nil {
				return err
			}

			if f.output == "json" {
				if err := report.JSON(c.OutOrStdout(), verification); err != nil {
					return err
				}
			} else {
				report.Verification(c.OutOrStdout(), verification)
			}

			if len(verification.Faults) > 0 {
				return fmt.Errorf(
					"%s missing or damaged in store %s: to repair it, build, collect or import the content again",
					words.Count(len(verification.Faults), "blob"), store.Dir())
			}
			return nil
		},
	}
}
