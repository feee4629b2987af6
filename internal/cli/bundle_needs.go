package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
)

// addBundleFileFlag adds --file to a bundle command that also works without a cluster file.
func addBundleFileFlag(c *cobra.Command, usage string) {
	c.Flags().StringP("file", "f", clusterFile, usage+"; --file= reads none")
}

// readBundleFile returns the cluster in the file that the flag from addBundleFileFlag selects. It returns nil if the
// flag is empty, or if the flag is not given and cluster.yaml does not exist.
func readBundleFile(c *cobra.Command) (*cluster.Cluster, error) {
	flag := c.Flag("file")
	name := flag.Value.String()
	if name == "" {
		return nil, nil
	}
	if !flag.Changed {
		if _, err := os.Lstat(name); errors.Is(err, os.ErrNotExist) {
			return nil, nil
		}
		fmt.Fprintf(c.ErrOrStderr(), "Using %s. To ignore it, pass --file=\n", name)
	}

	in, err := readInput(c, []string{name}, clusterFileOnly)
	if err != nil {
		return nil, err
	}
	// Do not load the files that the cluster file names: a machine that only downloads need not have the secrets.
	spec, err := v1alpha1.Parse(in.name, in.content)
	if err != nil {
		return nil, err
	}
	return &cluster.Cluster{Cluster: spec}, nil
}

// addNeedsFlags adds --file and --versions to a command that creates a bundle. Before the command runs, they add what
// the cluster needs to the options.
func addNeedsFlags(c *cobra.Command, o *build.Options) {
	addBundleFileFlag(c, "cluster `file` to take the versions and optional components from")
	versions := c.Flags().StringSlice("versions", nil,
		"newer, untested `patches` of components, such as runc=v1.5.4; replaces versions in the cluster file")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if err := addVersions(o, *versions); err != nil {
			return err
		}
		wanted, err := readBundleFile(c)
		if err != nil || wanted == nil {
			return err
		}

		if !c.Flags().Changed("versions") {
			o.Patches.Versions = wanted.Versions.ByComponent()
			// Another version in --kubernetes prepares an upgrade. The file's component versions may not fit that
			// release, so those that do not are skipped with a warning.
			if o.Kubernetes != "" && withVersionPrefix(o.Kubernetes) != wanted.KubernetesVersion {
				o.Patches.Skip = func(reason string) { warningsOf(c).warn("ignoring " + reason) }
			}
		}
		return addNeeds(o, wanted)
	}
}

// addVersions adds the values of --versions to the options.
func addVersions(o *build.Options, entries []string) (err error) {
	if o.Patches.Versions, err = bundle.ParseVersions(strings.Join(entries, ",")); err != nil {
		return cmdline.Usagef("--versions: %w", err)
	}
	for _, name := range o.Patches.Versions.Names() {
		if known := v1alpha1.PatchableComponents(); !slices.Contains(known, name) {
			return cmdline.Usagef("--versions: cannot choose a version of %s; expected one of %s", name,
				strings.Join(known, ", "))
		}
	}
	return nil
}

// addNeeds adds a cluster's Kubernetes version and optional components to the options. --kubernetes overrides the
// version, to prepare an upgrade.
func addNeeds(o *build.Options, c *cluster.Cluster) error {
	o.Kubernetes = cmp.Or(o.Kubernetes, c.KubernetesVersion)
	for _, name := range c.OptionalComponents() {
		if slices.Contains(o.Without, name) {
			return cmdline.Usagef("the cluster file needs %s; remove --without %[1]s, or pass --file= to ignore "+
				"the file", name)
		}
		o.With = lists.AppendNew(o.With, name)
	}
	return nil
}
