package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/content"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/operation/bundles"
	"github.com/kubewright/kubewright/internal/operation/loadimage"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newNodeLoadImage(deps dependencies, file *string) *cobra.Command {
	f := &clusterFlags{deps: deps, checksClusterName: true}
	c := &cobra.Command{
		Use:   "load-image ARCHIVE [HOSTS...]",
		Short: "Load an image archive onto nodes",
		Long: `Loads the images in an archive into the container runtime of the selected nodes, or of all nodes, and
checks that each kubelet sees them. HOSTS are names of hosts, pools or roles, as for "kubewright exec".

ARCHIVE is a file from "docker save", "podman save", "ctr images export" or skopeo, optionally compressed with gzip
or zstd. Each image in it needs a name, and must exist for the platform of each selected node. It is unpacked in
$TMPDIR first.

An image replaces one of the same name, but running containers are not restarted. The images that "kubewright apply"
maintains, such as pause and kube-proxy, are skipped.

The kubelet's garbage collection may delete the images while no Pod uses them, and new nodes do not get them. For
images that must always be present, use "kubewright bundle collect".

Exits with 0 if every selected node has the images, and with 1 otherwise.`,
		Example: "  kubewright node load-image shop.tar\n  kubewright node load-image model.tar.zst gpu worker07",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			in, err := readInput(c, []string{*file}, clusterFileOnly)
			if err != nil {
				return err
			}
			return f.loadImage(c, in, args[0], args[1:])
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	f.addLockTimeout(c)
	return c
}

// loadImage loads an archive onto the nodes that terms select, and prints the result.
func (f *clusterFlags) loadImage(c *cobra.Command, in input, archive string, terms []string) error {
	dir, err := os.MkdirTemp("", "kubewright-images-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	store, err := bundle.Open(dir)
	if err != nil {
		return err
	}

	var load loadimage.Load
	f.blobs = bundles.Blobs{Store: store}
	f.beforeConnecting = func(loaded *cluster.Cluster) (err error) {
		if load.Hosts, err = selectNodes(loaded, terms); err != nil {
			return err
		}
		load.Images, err = readImageArchive(c.Context(), archive, store)
		return err
	}
	session, err := f.open(c, in, "load images into")
	if err != nil {
		return err
	}
	defer session.Close()

	description := "node load-image " + describeCommand(c, filepath.Base(archive))
	if len(terms) > 0 {
		description += " " + words.Join(terms, maxNames)
	}
	session.declareAction(c, history.Maintenance, description)

	result, err := load.Run(c.Context(), session.Session)
	session.endAction(c.Context(), actionResult(c.Context(), result.Succeeded(), err))
	session.Close()
	if err != nil {
		return err
	}
	return f.printResult(c, result, result.Succeeded(),
		func(out io.Writer) error { return report.LoadImage(out, result) })
}

// selectNodes returns the nodes that a command's arguments select, or all nodes if there are no arguments. Other hosts
// are left out if a pool or a role selects them, and refused if they are named.
func selectNodes(c *cluster.Cluster, args []string) ([]v1alpha1.Host, error) {
	if len(args) == 0 {
		args = []string{"all"}
	}
	selected, unnamed, err := selectHosts(c.Hosts, args)
	if err != nil {
		return nil, err
	}
	for _, h := range selected {
		if !c.IsNode(h) && !slices.Contains(unnamed, h.Name) {
			return nil, cmdline.Usagef("host %s is not a node, so it runs none of your Pods; leave it out", h.Name)
		}
	}

	nodes := lists.Filter(selected, c.IsNode)
	if len(nodes) == 0 {
		return nil, cmdline.Usagef("no host in %s is a node", words.Join(args, maxNames))
	}
	return nodes, nil
}

// readImageArchive copies the images of an archive file into a temporary store.
func readImageArchive(ctx context.Context, path string, store *bundle.Store) ([]content.ArchivedImage, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, cmdline.Usagef("cannot read the image archive: %w", err)
	}
	defer func() { _ = file.Close() }()

	images, err := content.ReadArchive(ctx, file, store)
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return nil, fmt.Errorf("%s has no room to unpack %s; set TMPDIR to a larger disk", os.TempDir(), path)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return images, nil
}
