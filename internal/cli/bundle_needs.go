package cli

import (
	"cmp"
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

// addNeedsFlags adds --file and --versions to a command that creates a bundle. Before the command runs, they add what
// the cluster needs to the options.
func addNeedsFlags(c *cobra.Command, o *build.Options) {
	file := c.Flags().StringP("file", "f", "", "cluster `file` to take the versions and optional components from")
	versions := c.Flags().StringSlice("versions", nil,
		"newer, untested `patches` of components, such as runc=v1.5.4; instead of --file")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if !c.Flags().Changed("file") {
			if err := addVersions(o, *versions); err != nil {
				return err
			}
			warnAboutIgnoredFile(c, *o)
			return nil
		}
		if len(*versions) > 0 {
			return cmdline.Usagef("--versions conflicts with --file; set versions in the cluster file")
		}

		in, err := readInput(c, []string{*file}, clusterFileOnly)
		if err != nil {
			return err
		}

		// Do not load the files that the cluster file names: a machine that only downloads need not have the secrets.
		spec, err := v1alpha1.Parse(in.name, in.content)
		if err != nil {
			return err
		}
		// Another version in --kubernetes prepares an upgrade. The file's component versions may not fit that release,
		// so those that do not are skipped with a warning.
		if o.Kubernetes != "" && withVersionPrefix(o.Kubernetes) != spec.KubernetesVersion {
			o.Patches.Skip = func(reason string) { warningsOf(c).warn("ignoring " + reason) }
		}
		return addNeeds(o, &cluster.Cluster{Cluster: spec})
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

// addNeeds adds a cluster's versions and optional components to the options. --kubernetes overrides the Kubernetes
// version, to prepare an upgrade.
func addNeeds(o *build.Options, c *cluster.Cluster) error {
	o.Kubernetes = cmp.Or(o.Kubernetes, c.KubernetesVersion)
	o.Patches.Versions = c.Versions.ByComponent()
	for _, name := range c.OptionalComponents() {
		if slices.Contains(o.Without, name) {
			return cmdline.Usagef("the cluster file needs %s; remove --without %[1]s or --file", name)
		}
		o.With = lists.AppendNew(o.With, name)
	}
	return nil
}
