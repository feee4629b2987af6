package cli

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/component/network"
)

func newNetwork(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use:     "network",
		Short:   "Print Pod routes and BGP sessions for your routers",
		Example: "  kubewright network routes\n  kubewright network bgp --format frr",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newNetworkRoutes(deps), newNetworkBGP(deps))
	return c
}

func newNetworkRoutes(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps}
	var file, format string
	c := &cobra.Command{
		Use:   "routes",
		Short: "Print the route to each node's Pod CIDR",
		Long: `Prints a route from each node's Pod CIDR to the node's address, as reported by the API server. It
takes no locks and changes no configuration.

With "network: {plugin: routed}", you must configure these routes on the nodes' gateways: a node sends traffic for
Pods on other nodes to its gateway, which forwards it. With flannel, the routes are optional, and let machines
outside the cluster reach Pods.

Add the routes as soon as the nodes are registered. Use a second terminal while the first "kubewright apply" waits
for CoreDNS. Update the routes whenever you add or remove nodes. A node keeps its Pod CIDR until it leaves the
cluster.

Formats:
  text   a table
  ip     commands to run as root on a Linux router
  frr    static routes for FRR
  bird   protocol blocks for BIRD 2
  json   a JSON array

If any node has no Pod CIDR yet, it is listed on standard error and the exit code is 1.`,
		Example: "  kubewright network routes\n  kubewright network routes --format ip | ssh root@router sh\n" +
			"  kubewright network routes --format frr > pods.conf\n" +
			"  kubewright network routes --format json | jq -r '.[].to'",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			formats := network.RouteFormats()
			write, known := formats[format]
			if !known {
				return cmdline.Usagef("--format %q: expected %s", format,
					strings.Join(slices.Sorted(maps.Keys(formats)), ", "))
			}

			nodes, loaded, err := f.nodes(c, file, "network routes")
			if err == nil && loaded.Network.Plugin == v1alpha1.Calico {
				err = errors.New("routes are not static with network.plugin calico, because nodes claim address " +
					"blocks on demand; make your routers BGP peers with Calico BGPPeer objects. To list the " +
					"blocks, run \"kubectl get blockaffinities\"")
			}
			if err != nil {
				return err
			}

			routes, missingRoutes := network.Routes(nodes)
			var out strings.Builder
			if err := write(&out, routes); err != nil {
				return err
			}
			if _, err := io.WriteString(c.OutOrStdout(), out.String()); err != nil {
				return err
			}
			if len(missingRoutes) > 0 {
				return failedError{fmt.Errorf("some routes are missing: %s; run the command again when these "+
					"nodes are ready", strings.Join(missingRoutes, "; "))}
			}
			return nil
		},
	}

	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.Flags().StringVar(&format, "format", "text", "output format: text, ip, frr, bird or json")
	completeFlag(c, "format", "text", "ip", "frr", "bird", "json")
	f.addHosts(c)
	return c
}
