package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/operation"
)

func newNode(deps dependencies) *cobra.Command {
	var file string
	c := &cobra.Command{
		Use:   "node",
		Short: "Add, remove, list, drain and reboot nodes, and load images",
		Long: `"add", "remove" and "replace" edit the cluster file (default cluster.yaml) and show the diff. With
--apply, they also apply the change.

The other commands work over SSH, so you do not need kubectl or a kubeconfig.

"kubewright apply" never uncordons a node that you cordoned.`,
		Example: "  kubewright node add worker21 198.51.100.21\n  kubewright node remove worker07 --apply\n" +
			"  kubewright node list\n  kubewright node drain worker07\n  kubewright node uncordon worker07",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}

	c.PersistentFlags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	const (
		cordon   = true
		uncordon = false
	)
	c.AddCommand(newNodeAdd(deps, &file), newNodeRemove(deps, &file), newNodeReplace(deps, &file),
		newNodeCordon(deps, &file, cordon), newNodeCordon(deps, &file, uncordon),
		newNodeDrain(deps, &file), newNodeReboot(deps, &file), newNodeList(deps, &file),
		newNodeLoadImage(deps, &file))
	return c
}

// maxNames is the number of host names that an error message lists.
const maxNames = 20

// unknownNode converts an UnknownNodeError to a usage error that lists the existing nodes. It returns other errors
// unchanged.
func unknownNode(err error) error {
	unknown, ok := errors.AsType[*operation.UnknownNodeError](err)
	switch {
	case !ok:
		return err
	case len(unknown.Known) == 0:
		return cmdline.Usagef("%w; the cluster has no nodes yet", err)
	}
	return cmdline.Usagef("%w; existing nodes: %s", err, words.List(unknown.Known, maxNames))
}
