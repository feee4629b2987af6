package cli

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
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
				return writeJSON(c.OutOrStdout(), b)
			}
			return showBundle(c.OutOrStdout(), b, packages)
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
	return nil, bundle.NotFoundError{Kubernetes: "of any version", Platform: platform, Dir: store.Dir()}
}

// showBundle prints the parts of a bundle and, optionally, its individual packages.
func showBundle(w io.Writer, b *bundle.Bundle, packages bool) error {
	fmt.Fprintf(w, "Kubernetes %s, %s, built with %s\n%s\n", b.Name(), size(b.Size), b.Toolchain, b.Digest)
	var images, binaries, repositories [][]string
	for _, p := range b.Parts {
		var bytes int64
		for _, blob := range p.Blobs {
			bytes += blob.Size
		}
		switch p.Kind {
		case bundle.Image:
			name := p.Name
			if p.Test {
				name += " (for tests)"
			}
			images = append(images, []string{name, p.Version, size(bytes), p.Licences, p.Source})
		case bundle.Programs:
			for _, blob := range p.Blobs {
				binaries = append(binaries, []string{blob.Title, blob.Version, size(blob.Size), blob.Licences,
					blob.Source, strings.Join(blob.Commands, " ")})
			}
		case bundle.Packages:
			repositories = append(repositories, []string{p.Name, fmt.Sprint(len(p.Blobs) - 1), size(bytes), p.Source,
				p.Choice})
			for _, blob := range p.Blobs {
				if packages && blob.MediaType != bundle.RepositoryLayer {
					repositories = append(repositories, []string{"  " + blob.Title, blob.Version, size(blob.Size),
						blob.Source, blob.Licences})
				}
			}
		}
	}
	if err := table(w, "IMAGE VERSION SIZE LICENCE SOURCE", images); err != nil {
		return err
	}
	if err := table(w, "PROGRAM VERSION SIZE LICENCE SOURCE CALLED-AS", binaries); err != nil {
		return err
	}
	if err := table(w, "REPOSITORY PACKAGES SIZE SOURCE VERSIONS", repositories); err != nil {
		return err
	}
	showVerified(w, b)
	_, err := fmt.Fprintln(w,
		"\nParts share content, so their sizes add up to more than the bundle's size. Use --packages to list "+
			"packages, or --output json for all details.")
	return err
}

// table prints rows under a header. Spaces in header separate the columns, and hyphens are printed as spaces.
func table(w io.Writer, header string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "\n"+strings.ReplaceAll(strings.ReplaceAll(header, " ", "\t"), "-", " "))
	for _, r := range rows {
		fmt.Fprintln(t, strings.TrimRight(strings.Join(r, "\t"), "\t"))
	}
	return t.Flush()
}
