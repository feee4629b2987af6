package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/renameio/v2"
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/redact"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newBundleExport(f *bundleFlags) *cobra.Command {
	var platform, file string
	var selected collectionsFlag
	c := &cobra.Command{
		Use:   "export [VERSION…]",
		Short: "Write bundles to a file, for an air-gapped site",
		Long: `Writes bundles to one file, a zstd-compressed tar archive in OCI image layout. "kubewright bundle
import" reads it, as do tools such as "ctr image import". It exports every platform that the store has for a
version, unless you pass --platform.

Without VERSION, it exports the kubernetesVersion of the cluster file (default cluster.yaml, if it exists), or else the
newest version in the store. It fails if that bundle lacks an optional component that the cluster file needs.

The file also holds the charts and images from "kubewright bundle collect", unless you limit --collections.

Content shared by several bundles is written once. The file appears only when it is complete.`,
		Example: `  kubewright bundle export v1.37.3
  kubewright bundle export v1.36.8 v1.37.3 --out upgrade.tar.zst
  kubewright bundle export --out - | ssh site kubewright bundle import -`,
		RunE: func(c *cobra.Command, versions []string) error {
			if err := checkOverwrite(file, otherContent); err != nil {
				return err
			}
			store, err := f.open(c)
			if err != nil {
				return err
			}

			bundles, err := selectExport(c, store, versions, platform)
			if err != nil {
				return err
			}
			collections, err := selected.find(c.Context(), store)
			if err != nil {
				return err
			}

			file = cmp.Or(file, exportFileName(bundles))
			written, err := exportWithProgress(c, store, file, bundles, collections)
			if err != nil {
				return err
			}
			return f.printExported(c, file, written, bundles, collections)
		},
	}

	c.Flags().StringVar(&platform, "platform", "", "export only this platform (default: all that the store has)")
	c.Flags().StringVar(&file, "out", "",
		"file to write, - for standard output (default kubewright-VERSION-PLATFORM.tar.zst)")
	addBundleFileFlag(c, "cluster `file` to take the version from")
	selected.addFlag(c, "all")
	return c
}

// selectExport returns the bundles of the given versions. If none is given, it returns those for the cluster file, or
// else the newest.
func selectExport(c *cobra.Command, store *bundle.Store, versions []string, platform string) ([]*bundle.Bundle, error) {
	const useOut = "--file names the cluster file, and --out the file to write"
	file := c.Flag("file")
	if len(versions) > 0 {
		if file.Changed && file.Value.String() != "" {
			return nil, cmdline.Usagef("specify either VERSION or --file; %s", useOut)
		}
		return bundlesToExport(c.Context(), store, versions, platform)
	}

	wanted, err := readBundleFile(c)
	switch {
	case err != nil && file.Changed:
		return nil, fmt.Errorf("%w\n%s", err, useOut)
	case err != nil:
		return nil, err
	case wanted == nil:
		return bundlesToExport(c.Context(), store, nil, platform)
	}

	bundles, err := bundlesToExport(c.Context(), store, []string{wanted.KubernetesVersion}, platform)
	if err != nil {
		return nil, err
	}
	return bundles, checkExportIsComplete(bundles, wanted.OptionalComponents())
}

// checkExportIsComplete returns an error if none of the bundles has one of the needed components. The hosts' platforms
// are unknown, so a component counts if any platform has it.
func checkExportIsComplete(bundles []*bundle.Bundle, needed []string) error {
	missing := lists.Filter(needed, func(name string) bool {
		return !slices.ContainsFunc(bundles, func(b *bundle.Bundle) bool { return slices.Contains(b.Optional, name) })
	})
	if len(missing) == 0 {
		return nil
	}
	first := bundles[0]
	return fmt.Errorf("the bundle of Kubernetes %s lacks %s, which the cluster file needs; run %s. To export the "+
		"bundle unchanged, pass %[1]s as an argument", first.Kubernetes, strings.Join(missing, ", "),
		first.Request(missing...))
}

// bundlesToExport returns the bundles of the given versions, or of the newest version if none is given.
func bundlesToExport(ctx context.Context, store *bundle.Store, versions []string,
	platform string) ([]*bundle.Bundle, error) {
	if len(versions) == 0 {
		const newestVersion = ""
		versions = []string{newestVersion}
	}

	var bundles []*bundle.Bundle
	for _, version := range versions {
		matching, err := store.FindAll(ctx, withVersionPrefix(version), platform)
		if err != nil {
			return nil, err
		}
		bundles = append(bundles, matching...)
	}
	return bundles, nil
}

// exportWithProgress writes bundles and collections to a file while it shows a status line, and returns the file's size
// in bytes.
func exportWithProgress(c *cobra.Command, store *bundle.Store, file string, bundles []*bundle.Bundle,
	collections []*bundle.Collection) (int64, error) {
	line := report.NewStatusLine(c.ErrOrStderr())
	progress := func(bytes, total int64) {
		line.Set(func() string { return fmt.Sprintf("exporting, %s of %s", ui.Bytes(bytes), ui.Bytes(total)) })
	}
	written, err := exportTo(file, c.OutOrStdout(), func(w io.Writer) error {
		return store.Export(c.Context(), w, bundles, progress, collections...)
	})
	line.End()

	if err != nil {
		return 0, bundle.ExplainDiskFull(err, noSpaceEstimate, bundle.Place{What: "the file", Dir: filepath.Dir(file),
			Elsewhere: "--out"})
	}
	return written, nil
}

// printExported prints the digests of a file's content, and its size. It prints nothing if the file itself went to
// standard output.
func (f *bundleFlags) printExported(c *cobra.Command, file string, size int64, bundles []*bundle.Bundle,
	collections []*bundle.Collection) error {
	if file == "-" {
		return nil
	}
	if f.output == "json" {
		return printJSON(c, map[string]any{"file": file, "bytes": size, "bundles": bundles,
			"collections": collections})
	}

	out := c.OutOrStdout()
	for _, b := range bundles {
		fmt.Fprintf(out, "Kubernetes %s: %s\n", b.Name(), b.Digest)
	}
	report.CollectionDigests(out, collections)
	_, err := fmt.Fprintf(out, "%s: %s\n", file, ui.Bytes(size))
	return err
}

// exportFileName names a file after the first version in it and that version's platforms, such as
// kubewright-v1.37.3-linux-amd64.tar.zst.
func exportFileName(bundles []*bundle.Bundle) string {
	name := "kubewright-" + bundles[0].Kubernetes
	for _, b := range bundles {
		platform := "-" + strings.ReplaceAll(b.Platform, "/", "-")
		if b.Kubernetes == bundles[0].Kubernetes && !strings.Contains(name, platform) {
			name += platform
		}
	}
	return name + ".tar.zst"
}

// exportTo creates a file with the output of the write callback, and returns the file's size in bytes. The file appears
// only when it is complete. The name "-" means standard output, for which the returned size is 0.
func exportTo(file string, stdout io.Writer, write func(io.Writer) error) (int64, error) {
	if file == "-" {
		if _, isTerminal := ui.ScreenOf(stdout); isTerminal {
			return 0, cmdline.Usagef("standard output is a terminal: redirect it, or specify a file with --out")
		}
		return 0, write(redact.Verbatim(stdout))
	}

	// Keep the temporary file next to the target. If the process is killed, the user can easily find the leftover,
	// which may be hundreds of megabytes.
	pending, err := renameio.NewPendingFile(file, renameio.WithTempDir(filepath.Dir(file)),
		renameio.WithPermissions(0o644))
	if err != nil {
		return 0, fmt.Errorf("writing %s: %w", file, err)
	}
	defer func() { _ = pending.Cleanup() }()

	if err := write(pending); err != nil {
		return 0, err
	}
	info, err := pending.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), pending.CloseAtomicallyReplace()
}
