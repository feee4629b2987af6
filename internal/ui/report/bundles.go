package report

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/ui"
)

// Bundles prints a table of bundles.
func Bundles(w io.Writer, list []*bundle.Bundle) error {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "KUBERNETES\tREVISION\tPLATFORM\tPARTS\tSIZE\tBUILT WITH\tDIGEST\tOPTIONAL")
	for _, b := range list {
		fmt.Fprintf(t, "%s\t%d\t%s\t%d\t%s\t%s\t%s\t%s\n", b.Kubernetes, b.Revision, b.Platform, len(b.Parts),
			ui.Bytes(b.Size), b.Toolchain, b.Digest[:len("sha256:")+12], cmp.Or(strings.Join(b.Optional, ","), "-"))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	showUntested(w, list...)
	return nil
}

// showUntested prints a warning for each untested version in the bundles.
func showUntested(w io.Writer, bundles ...*bundle.Bundle) {
	var warnings []string
	for _, b := range bundles {
		for _, warning := range b.UntestedWarnings() {
			warnings = lists.AppendNew(warnings, warning)
		}
	}
	for _, warning := range warnings {
		fmt.Fprintf(w, "\n%s.\n", warning)
	}
}

// Unneeded prints the unused data in a store. The outcome ends the summary, as in "would be removed".
func Unneeded(w io.Writer, u *bundle.Unneeded, outcome string) error {
	if u.Empty() {
		_, err := fmt.Fprintln(w, "Nothing to remove.")
		return err
	}

	for _, b := range u.Bundles {
		fmt.Fprintf(w, "bundle %s\n", b)
	}

	for _, c := range u.Collections {
		fmt.Fprintln(w, c)
	}

	for _, n := range u.Notes {
		fmt.Fprintf(w, "unused build output: %s\n", n)
	}

	if u.Left > 0 {
		fmt.Fprintf(w, "left by interrupted commands: %s\n", words.Count(u.Left, "file"))
	}
	_, err := fmt.Fprintf(w, "%s; %s %s\n", words.Count(u.Blobs, "blob"), ui.Bytes(u.Bytes), outcome)
	return err
}

// showVerified lists the parts of a pulled bundle, grouped by how they were verified.
func showVerified(w io.Writer, b *bundle.Bundle) {
	parts := map[string]string{}
	for _, p := range b.Parts {
		if p.Verified != "" {
			parts[p.Verified] += fmt.Sprintf("    %s %s\n", p.Kind, p.Name)
		}
	}
	if len(parts) > 0 {
		fmt.Fprintln(w, "\nVERIFIED WHEN PULLED")
	}
	for _, verified := range slices.Sorted(maps.Keys(parts)) {
		fmt.Fprintf(w, "%s:\n%s", verified, parts[verified])
	}
}

// Bundle prints the parts of a bundle and, optionally, its individual packages.
func Bundle(w io.Writer, b *bundle.Bundle, listPackages bool) error {
	fmt.Fprintf(w, "Kubernetes %s, revision %d, %s, built with %s\n%s\n", b.Name(), b.Revision, ui.Bytes(b.Size),
		b.Toolchain, b.Digest)
	showUntested(w, b)

	var images, binaries, repositories [][]string
	for _, p := range b.Parts {
		switch p.Kind {
		case bundle.Image:
			images = append(images, imageRow(p))
		case bundle.Programs:
			binaries = append(binaries, programRows(p)...)
		case bundle.Packages:
			packageCount := len(p.Blobs) - 1 // one blob holds the repository's metadata
			repositories = append(repositories,
				[]string{p.Name, fmt.Sprint(packageCount), partSize(p), p.Source, p.Choice})
			if listPackages {
				repositories = append(repositories, packageRows(p)...)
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

func imageRow(image bundle.Part) []string {
	name := image.Name
	if image.Test {
		name += " (for tests)"
	}
	return []string{name, image.Version, partSize(image), image.Licences, image.Source}
}

func programRows(programs bundle.Part) (rows [][]string) {
	for _, blob := range programs.Blobs {
		rows = append(rows, []string{blob.Title, blob.Version, ui.Bytes(blob.Size), blob.Licences, blob.Source,
			strings.Join(blob.Commands, " ")})
	}
	return rows
}

// packageRows returns an indented row for each package of a repository.
func packageRows(repository bundle.Part) (rows [][]string) {
	for _, blob := range repository.Blobs {
		if blob.MediaType != bundle.RepositoryLayer {
			rows = append(rows,
				[]string{"  " + blob.Title, blob.Version, ui.Bytes(blob.Size), blob.Source, blob.Licences})
		}
	}
	return rows
}

// partSize formats the total size of a part's blobs.
func partSize(p bundle.Part) string {
	var bytes int64
	for _, blob := range p.Blobs {
		bytes += blob.Size
	}
	return ui.Bytes(bytes)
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

// Verification prints the faults in a store, followed by a summary.
func Verification(w io.Writer, v *bundle.Verification) {
	for _, fault := range v.Faults {
		fmt.Fprintln(w, fault)
	}
	for _, c := range v.Collections {
		fmt.Fprintln(w, "checked", c)
	}
	fmt.Fprintf(w, "%s, %d blobs, %s: %d missing or damaged\n",
		words.Count(len(v.Bundles), "bundle"), v.Blobs, ui.Bytes(v.Bytes), len(v.Faults))
}
