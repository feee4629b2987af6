package report

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/ui"
)

// Collected prints the result of "bundle collect".
func Collected(w io.Writer, c *bundle.Collection) error {
	for _, chart := range c.Charts {
		fmt.Fprintf(w, "chart %s %s\n", chart.Source, chart.Version)
	}

	for _, image := range c.Images {
		if image.InBundle {
			fmt.Fprintf(w, "image %s is in the bundle\n", image.Name)
		} else {
			fmt.Fprintf(w, "image %s for %s\n", image.Name, strings.Join(image.Platforms(), ", "))
		}
	}

	_, err := fmt.Fprintf(w, "Collected %s and %s for cluster %s: %s, %s\n", words.Count(len(c.Charts), "chart"),
		words.Count(len(c.Downloaded()), "image"), c.Cluster, ui.Bytes(c.Size), c.Digest)
	return err
}

// CollectionDigests prints a line with the full digest of each collection.
func CollectionDigests(w io.Writer, list []*bundle.Collection) {
	for _, c := range list {
		fmt.Fprintf(w, "Collection %s: %s, %s, %s, %s\n", c.Cluster, words.Count(len(c.Charts), "chart"),
			words.Count(len(c.Downloaded()), "image"), ui.Bytes(c.Size), c.Digest)
	}
}

// Collections prints a table of collections.
func Collections(w io.Writer, list []*bundle.Collection) error {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(t, "COLLECTION\tCHARTS\tIMAGES\tSIZE\tDIGEST")
	for _, c := range list {
		fmt.Fprintf(t, "%s\t%d\t%d\t%s\t%s\n", c.Cluster, len(c.Charts), len(c.Downloaded()), ui.Bytes(c.Size),
			c.Digest[:len("sha256:")+12])
	}
	return t.Flush()
}
