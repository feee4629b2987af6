package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/config/clusterfile"
)

func newNodeReplace(deps dependencies, file *string) *cobra.Command {
	e := newNodeEdit(deps, file)
	var as string
	c := &cobra.Command{
		Use:   "replace NAME ADDRESS",
		Short: "Replace a host in the cluster file",
		Long: `Changes a host's address in the cluster file and, with --as, its name, splitting a range if
necessary. The rest of the file, including comments, is preserved. The file is replaced atomically, and only if the
result is valid. To update the cluster, run "kubewright apply" or pass --apply.

With --as, the new host joins and the old host is removed: gracefully if it is reachable, or else without being
contacted.

Without --as, the new machine takes over the old name. Shut the old machine down first, because Kubewright does not
stop it.`,
		Example: "  kubewright node replace cp2 192.0.2.14 --as cp4\n" +
			"  kubewright node replace worker07 198.51.100.37\n" +
			"  kubewright node replace cp2 192.0.2.14 --as cp4 --apply",
		Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			return e.run(c, func(file string, content []byte) ([]byte, error) {
				return clusterfile.Replace(file, content, args[0], args[1], as)
			})
		},
	}

	e.addFlags(c)
	c.Flags().StringVar(&as, "as", "", "name of the new host; the old host is then removed from the cluster")
	return c
}
