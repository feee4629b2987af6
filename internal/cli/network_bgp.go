package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/component/addon/metallb"
	"github.com/kubewright/kubewright/internal/operation"
)

func newNetworkBGP(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps}
	var file, format, address string
	c := &cobra.Command{
		Use:   "bgp",
		Short: "Print a router's configuration for addons.loadBalancer.bgpPeers",
		Long: `Prints the router's side of the BGP sessions, for BIRD 2 or FRR. The router accepts only the addresses
in addons.loadBalancer.addresses, and sends no routes to the nodes. The password is never printed; a comment
shows where to add it.

Each node reports the address from which it reaches the router, so the command also works before the cluster
exists. It takes no locks and changes no configuration. Run it again whenever you change nodes or addresses.

If a node is unreachable or has no route to the router, it is listed on standard error and the exit code is 1.`,
		Example: "  kubewright network bgp > kubernetes.conf\n" +
			"  kubewright network bgp --format frr --router 192.0.2.1",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			formats := map[string]func(metallb.Router) string{"bird": metallb.Router.BIRD, "frr": metallb.Router.FRR}
			render, known := formats[format]
			if !known {
				return cmdline.Usagef("--format %q: expected bird or frr", format)
			}

			session, err := f.openFile(c, []string{file}, "network bgp")
			if err != nil {
				return err
			}
			defer session.Close()
			balancer := session.cluster.Addons.LoadBalancer
			peer, err := chooseRouter(balancer.BGPPeers, address)
			if err != nil {
				return err
			}

			neighbors, missing := operation.BGPNeighbors(c.Context(), session.Session, peer)
			router := metallb.Router{Peer: peer, Pool: balancer.Pool(), Neighbors: neighbors}
			if _, err := io.WriteString(c.OutOrStdout(), render(router)); err != nil {
				return err
			}
			if len(missing) > 0 {
				return failedError{fmt.Errorf("some nodes are missing: %s", strings.Join(missing, "; "))}
			}
			return nil
		},
	}

	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.Flags().StringVar(&format, "format", "bird", "output format: bird or frr")
	c.Flags().StringVar(&address, "router", "", "address of the router, if the cluster file lists several")
	completeFlag(c, "format", "bird", "frr")
	f.addHosts(c)
	return c
}

// chooseRouter returns the peer with the given address, which may be empty if there is only one.
func chooseRouter(peers []v1alpha1.BGPPeer, address string) (v1alpha1.BGPPeer, error) {
	if len(peers) == 0 {
		return v1alpha1.BGPPeer{}, errors.New("the cluster file lists no router; add one to " +
			"addons.loadBalancer.bgpPeers")
	}
	if address == "" && len(peers) == 1 {
		return peers[0], nil
	}

	peer, found := lists.Find(peers, func(p v1alpha1.BGPPeer) bool { return p.Address == address })
	if !found {
		addresses := lists.Map(peers, func(p v1alpha1.BGPPeer) string { return p.Address })
		return peer, cmdline.Usagef("choose a router with --router: %s", strings.Join(addresses, ", "))
	}
	return peer, nil
}
