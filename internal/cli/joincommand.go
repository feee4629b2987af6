package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/operation"
)

// minJoinTTL is the minimum lifetime of a bootstrap token. A shorter lifetime would leave a node too little time to
// join.
const minJoinTTL = time.Minute

// longJoinTTL is the lifetime beyond which a join token causes a warning.
const longJoinTTL = 7 * 24 * time.Hour

func newJoinCommand(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, checksClusterName: true}
	var ttl time.Duration
	c := &cobra.Command{
		Use:   "join-command [FILE]",
		Short: "Print a kubeadm join command with a new token",
		Long: `Creates a bootstrap token and prints a "kubeadm join" command for a worker that Kubewright does not
manage. FILE is the cluster file (default cluster.yaml). Hosts listed in that file do not need this command:
"kubewright apply" joins them.

The machine needs a container runtime, the kubelet, kubeadm, and the CNI configuration and plugins from another
worker (/etc/cni/net.d and /opt/cni/bin). With Calico, it also needs Calico's images. Unless the API endpoint
resolves in DNS, the machine needs a line in /etc/hosts, which is printed on standard error. It does not get a local
load balancer for the API, or the built-in enforcer of NetworkPolicies: no policy applies to its Pods.

After it joins, approve its kubelet serving certificate with "kubectl certificate approve".

Until the token expires, anyone who has it can get a certificate for any node name. To list or revoke tokens, run
"kubeadm token list" or "kubeadm token delete" on a control plane node. Kubewright does not log the token.`,
		Example: "  kubewright join-command\n  kubewright join-command prod.yaml --ttl 10m\n" +
			"  kubewright join-command --output json | jq -r .hosts",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if ttl < minJoinTTL {
				return cmdline.Usagef("--ttl %s: expected at least %s", ttl, minJoinTTL)
			}
			session, err := f.openFile(c, args, "join-command")
			if err != nil {
				return err
			}
			defer session.Close()

			join, err := operation.Join(c.Context(), session.Session, ttl)
			if err != nil {
				return fmt.Errorf("cannot create a bootstrap token: %w", err)
			}
			session.recordAction(c, history.CredentialIssued,
				"join-command, valid until "+join.Until.UTC().Format(time.RFC3339))
			if ttl > longJoinTTL {
				session.event(event.Event{Kind: event.Warning, Message: "the token is valid for more than a week, " +
					"and anyone who has it can get a certificate for any node name; after the join, revoke it " +
					`with "kubeadm token delete" on a control plane node`})
			}

			session.Close() // end the progress display before printing
			if f.output == "text" {
				if join.Hosts != "" {
					fmt.Fprintf(c.ErrOrStderr(), "# First add this line to /etc/hosts on the machine:\n# %s\n",
						join.Hosts)
				}
				fmt.Fprintf(c.ErrOrStderr(), "# The token expires at %s.\n", join.Until.Format(time.RFC3339))
			}

			printVerbatim(c)
			return f.printSuccess(c, join, func(out io.Writer) error {
				_, err := fmt.Fprintln(out, join.Command)
				return err
			})
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	c.Flags().DurationVar(&ttl, "ttl", 24*time.Hour, "how long the token is valid; at least 1m")
	return c
}
