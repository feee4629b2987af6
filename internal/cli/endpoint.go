package cli

import (
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
)

func newEndpoint() *cobra.Command {
	c := &cobra.Command{
		Use:     "endpoint",
		Short:   "Configure an external load balancer in front of the API",
		Example: "  kubewright endpoint config --format haproxy",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newEndpointConfig())
	return c
}

// endpointFormats returns the configuration generator for each supported load balancer.
func endpointFormats() map[string]func(*cluster.Cluster) string {
	return map[string]func(*cluster.Cluster) string{"haproxy": loadbalancer.ExternalHAProxy,
		"nginx": loadbalancer.ExternalNginx}
}

func newEndpointConfig() *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "config [FILE]",
		Short: "Print a configuration for an external HAProxy or nginx",
		Long: `Prints an HAProxy or nginx configuration for an external load balancer in front of the control plane
nodes in the cluster file (default cluster.yaml). The load balancer listens on endpoint.port, forwards to the API
servers' internal addresses, and passes TLS through. For hosts behind NAT, set internalAddresses first.

This command reads only the cluster file and connects to no host. Configure the load balancer before the first
"kubewright apply", and again whenever you add or remove control plane nodes. Set its address in the cluster file
with "endpoint: {kind: external, address: …}".

The HAProxy output is a complete configuration for HAProxy 2.2 or newer. It checks /readyz on each API server, and
closes connections to a server that fails the check.

The nginx output uses the stream module and belongs next to the "http" block in nginx.conf. nginx detects only
servers that do not accept connections.`,
		Example: "  kubewright endpoint config > /etc/haproxy/haproxy.cfg\n" +
			"  kubewright endpoint config prod.yaml --format nginx",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			print, known := endpointFormats()[format]
			if !known {
				return cmdline.Usagef("--format %q: expected %s", format,
					strings.Join(slices.Sorted(maps.Keys(endpointFormats())), " or "))
			}

			in, err := readInput(c, args, clusterFileOnly)
			if err != nil {
				return err
			}
			spec, err := v1alpha1.Parse(in.name, in.content)
			if err != nil {
				return err
			}

			// Skip cluster.Load: the files and passwords that the cluster file refers to are not needed here.
			_, err = io.WriteString(c.OutOrStdout(), print(&cluster.Cluster{Cluster: spec}))
			return err
		},
	}
	c.Flags().StringVar(&format, "format", "haproxy", "load balancer type: haproxy or nginx")
	completeFlag(c, "format", "haproxy", "nginx")
	return c
}
