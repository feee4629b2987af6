package cli

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleImport(f *bundleFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "import FILE",
		Short: "Import bundles from a file into the store",
		Long: `Imports the bundles and collections from a file written by "kubewright bundle export". All content is
verified against its digest before it is stored, and appears only when it is complete. After an interruption, run
the command again: content that is already stored is skipped.

It prints the digest of each bundle. To detect tampering, compare it with the digest that "kubewright bundle export"
printed.`,
		Example: "  kubewright bundle import kubewright-v1.37.3-linux-amd64.tar.zst\n" +
			"  curl -sf https://files.example/v1.37.3.tar.zst | kubewright bundle import -",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return f.importBundles(c, args[0]) },
	}
	return addWithWarnings(c)
}

// importBundles imports the file at path into the store. The path "-" means standard input.
func (f *bundleFlags) importBundles(c *cobra.Command, path string) error {
	store, err := f.open(c)
	if err != nil {
		return err
	}

	var r io.Reader = c.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		r = file
	}

	before, err := store.List(c.Context())
	if err != nil {
		warningsOf(c).warn(err.Error()) // A damaged store is not fatal: the import may repair it.
	}

	line := report.NewStatusLine(c.ErrOrStderr())
	added, err := store.Import(c.Context(), r, func(bytes int64) {
		line.Set(func() string { return "importing, " + ui.Bytes(bytes) })
	})
	line.End()
	if err != nil {
		return bundle.ExplainDiskFull(err, noSpaceEstimate, bundle.Place{What: "the store", Dir: store.Dir(),
			Elsewhere: "--store"})
	}
	if f.output == "json" {
		return printJSON(c, added.Bundles)
	}
	printImportedBundles(c.OutOrStdout(), added, before)
	return nil
}

// printImportedBundles prints the digest of each imported bundle and collection, and of the bundles that were replaced.
func printImportedBundles(out io.Writer, added *bundle.Imported, before []*bundle.Bundle) {
	for _, b := range added.Bundles {
		fmt.Fprintf(out, "Kubernetes %s: %d parts, %s, %s\n", b.Name(), len(b.Parts), ui.Bytes(b.Size), b.Digest)
		for _, old := range before {
			if old.Name() == b.Name() && old.Digest != b.Digest {
				fmt.Fprintf(out, "  replaces %s\n", old.Digest)
			}
		}
	}
	report.CollectionDigests(out, added.Collections)
}
