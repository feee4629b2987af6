package cli

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
)

// addNeedsFlag adds --file to a command that creates a bundle. Before the command runs, the flag adds what the cluster
// file needs to the options.
func addNeedsFlag(c *cobra.Command, o *build.Options) {
	file := c.Flags().StringP("file", "f", "", "cluster `file` to take the version and optional components from")
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if !c.Flags().Changed("file") {
			return nil
		}
		in, err := readInput(c, []string{*file}, false)
		if err != nil {
			return err
		}
		// Do not load the files that the cluster file names: a machine that only downloads need not have the secrets.
		spec, err := v1alpha1.Parse(in.name, in.content)
		if err != nil {
			return err
		}
		return addNeeds(o, &cluster.Cluster{Cluster: spec})
	}
}

// addNeeds adds a cluster's Kubernetes version and optional components to the options. --kubernetes overrides the
// version, to prepare an upgrade.
func addNeeds(o *build.Options, c *cluster.Cluster) error {
	o.Kubernetes = cmp.Or(o.Kubernetes, c.KubernetesVersion)
	for _, name := range c.OptionalComponents() {
		if slices.Contains(o.Without, name) {
			return cmdline.Usagef("the cluster file needs %s; remove --without %[1]s or --file", name)
		}
		o.With = lists.AppendNew(o.With, name)
	}
	return nil
}
