package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/bundle/inventory"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleSBOM(f *bundleFlags) *cobra.Command {
	var platform, debian string
	c := &cobra.Command{
		Use:   "sbom [VERSION]",
		Short: "Print a bundle's software bill of materials",
		Long: `Prints a software bill of materials (SBOM) as CycloneDX 1.6 JSON. It lists the bundle's images, each Go
binary with its modules, and the Debian packages. Without VERSION, it describes the newest bundle in the store.

This command is experimental: it has not run with upstream's binaries.

It omits C libraries that are linked into binaries, packages of other distributions in upstream's images, and
collected charts and images.`,
		Example: "  kubewright bundle sbom v1.37.3 > bundle.cdx.json",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			version := cmp.Or(args...) // empty without an argument, which selects the newest bundle
			contents, err := f.readInventory(c, version, platform)
			if err != nil {
				return err
			}
			if err := selectDebian(c.ErrOrStderr(), contents, debian); err != nil {
				return err
			}
			document, err := contents.SBOM()
			if err == nil {
				_, err = redact.Verbatim(c.OutOrStdout()).Write(document)
			}
			return err
		},
	}

	platformFlag(c, &platform)
	c.Flags().StringVar(&debian, "debian", "", "keep only the Debian packages of this `release`, such as 12")
	return c
}

// selectDebian keeps only the Debian packages of the given release in contents, or all if release is empty. It warns if
// scanners cannot check the remaining packages.
func selectDebian(warnings io.Writer, contents *inventory.Inventory, release string) error {
	releases := contents.DebianReleases()
	releaseNames := cmp.Or(strings.Join(releases, ", "), "none")
	switch {
	case slices.Contains(releases, release):
		contents.SelectDebian(release)
	case release != "":
		return cmdline.Usagef("--debian %q: expected a release in the bundle, which has %s", release, releaseNames)
	case len(releases) > 1:
		fmt.Fprintf(warnings, "Warning: Trivy will skip the Debian packages, because they are from several releases "+
			"(%s). Export an SBOM for each with --debian.\n", releaseNames)
	}

	if contents.LacksSources() {
		fmt.Fprintln(warnings, "Warning: scanners will miss advisories, because the bundle does not record all Debian "+
			"source packages. Pull or build it again with --update-packages.")
	}
	return nil
}

// readInventory returns the images, binaries and packages of a bundle in the store. An empty version selects the newest
// bundle.
func (f *bundleFlags) readInventory(c *cobra.Command, version, platform string) (*inventory.Inventory, error) {
	store, err := f.open(c)
	if err != nil {
		return nil, err
	}
	b, err := findBundle(c, store, version, platform)
	if err != nil {
		return nil, err
	}
	line := report.NewStatusLine(c.ErrOrStderr())
	defer line.End()
	line.Set(func() string { return "reading the bundle " + b.Name() })
	return inventory.Read(c.Context(), store, b)
}
