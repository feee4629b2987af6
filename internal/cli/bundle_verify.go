package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/ui/words"
)

func newBundleVerify(f *bundleFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Verify the digests of everything in the store",
		Long: `Verifies every blob of every bundle against its digest. It lists each missing or damaged blob and the
parts that need it, and exits with 1 if there are any.

It changes nothing. To repair the store, run "kubewright bundle build", "kubewright bundle pull" or "kubewright
bundle import".`,
		Example: "  kubewright bundle verify",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			store, err := f.open(c)
			if err != nil {
				return err
			}
			line := newStatusLine(c.ErrOrStderr())
			v, err := store.Verify(c.Context(), func(bytes int64) {
				line.set(func() string { return "verifying, " + size(bytes) })
			})
			line.end()
			if err != nil {
				return err
			}
			if f.output == "json" {
				if err := writeJSON(c.OutOrStdout(), v); err != nil {
					return err
				}
			} else {
				showVerification(c.OutOrStdout(), v)
			}
			if len(v.Faults) > 0 {
				return fmt.Errorf(
					"%s missing or damaged in store %s: to repair it, build or import the bundles again",
					words.Count(len(v.Faults), "blob"), store.Dir())
			}
			return nil
		},
	}
}

// showVerification prints the faults in a store, followed by a summary.
func showVerification(w io.Writer, v *bundle.Verification) {
	for _, fault := range v.Faults {
		fmt.Fprintln(w, fault)
	}
	fmt.Fprintf(w, "%s, %d blobs, %s: %d missing or damaged\n",
		words.Count(len(v.Bundles), "bundle"), v.Blobs, size(v.Bytes), len(v.Faults))
}
