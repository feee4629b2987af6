package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/config/clusterfile"
)

func newNodeAdd(deps dependencies, file *string) *cobra.Command {
	editor := newNodeEdit(deps, file)
	var roles []string
	var pool string
	c := &cobra.Command{
		Use:   "add NAME ADDRESS [NAME ADDRESS]...",
		Short: "Add hosts to the cluster file",
		Long: `Adds hosts to the cluster file, after the last host with the same role. The rest of the file,
including comments, is preserved. The file is replaced atomically, and only if the result is valid. To join the
hosts to the cluster, run "kubewright apply" or pass --apply.

NAME and ADDRESS can be ranges of the same length, such as "worker[21-24]" "198.51.100.[21-24]".

The number of control plane nodes must be odd, so add them in pairs. Each joins etcd as a learner, and is promoted
to a voting member once it has caught up.`,
		Example: `  kubewright node add worker21 198.51.100.21
  kubewright node add cp4 192.0.2.14 cp5 192.0.2.15 --role control-plane
  kubewright node add worker21 198.51.100.21 --apply --yes`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 || len(args)%2 != 0 {
				return errors.New("expected a name and an address for each host")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			var hosts []v1alpha1.Host
			for i := 0; i < len(args); i += 2 {
				hosts = append(hosts, v1alpha1.Host{Name: args[i], Address: args[i+1], Pool: pool})
			}
			hostRoles := lists.Map(roles, func(r string) v1alpha1.Role { return v1alpha1.Role(r) })
			if len(hostRoles) == 0 {
				return cmdline.Usagef("--role: expected at least one of %v", v1alpha1.Roles)
			}
			return editor.run(c, func(file string, content []byte) ([]byte, error) {
				return clusterfile.Add(file, content, hostRoles, hosts...)
			})
		},
	}

	editor.addFlags(c)
	c.Flags().StringSliceVar(&roles, "role", []string{string(v1alpha1.Worker)},
		"comma-separated roles: control-plane, etcd, worker, loadbalancer, registry")
	c.Flags().StringVar(&pool, "pool", "", "the entry of pools that the hosts belong to")
	return c
}
