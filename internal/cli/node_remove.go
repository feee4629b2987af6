package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/config/clusterfile"
)

func newNodeRemove(deps dependencies, file *string) *cobra.Command {
	e := newNodeEdit(deps, file)
	c := &cobra.Command{
		Use:     "remove NAME...",
		Aliases: []string{"rm"},
		Short:   "Remove hosts from the cluster file",
		Long: `Removes hosts from the cluster file, splitting a range if necessary. The rest of the file, including
comments, is preserved. The file is replaced atomically, and only if the result is valid.

To remove the hosts from the cluster, run "kubewright apply" or pass --apply. This drains them, removes their API
servers and etcd members, resets them, and deletes their Node objects. Unreachable hosts are removed from the
cluster without being reset.

The number of control plane nodes must be odd, so remove them in pairs, or use "kubewright node replace". The last
one cannot be removed.

Without --allow MassRemoval, apply refuses to remove half of all hosts, all workers, or most control plane
nodes at once.`,
		Example: "  kubewright node remove worker07\n  kubewright node remove cp4 cp5\n" +
			"  kubewright node remove worker07 worker08 --apply --yes",
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return e.run(c, func(file string, content []byte) ([]byte, error) {
				return clusterfile.Remove(file, content, args...)
			})
		},
	}
	e.addFlags(c)
	return c
}
