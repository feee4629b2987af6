package cli

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newNodeList(deps dependencies, file *string) *cobra.Command {
	f := &clusterFlags{deps: deps}
	c := &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List the nodes of the cluster",
		Long: `Lists the Node objects in the cluster, sorted by name, including nodes that are not in the cluster
file. It takes no locks and changes no configuration. For node health and problems, run "kubewright status".`,
		Example: `  kubewright node list
  kubewright node list -o json | jq -r '.[] | select(.cordoned) | .name'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			nodes, _, err := f.nodes(c, *file, "node list")
			if err != nil {
				return err
			}
			return f.printSuccess(c, nodes, func(out io.Writer) error { return report.Nodes(out, nodes) })
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	return addWithWarnings(c)
}

// nodes connects to the cluster and returns its Nodes, together with the loaded cluster file.
func (f *clusterFlags) nodes(c *cobra.Command, file, doing string) ([]kubenode.NodeFound, *cluster.Cluster, error) {
	session, err := f.openFile(c, []string{file}, doing)
	if err != nil {
		return nil, nil, err
	}
	defer session.Close()
	nodes, err := session.Nodes(c.Context())
	return nodes, session.cluster, err
}
