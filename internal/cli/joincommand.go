package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
)

// minJoinTTL is the shortest time that a token may be good for: nobody joins in less.
const minJoinTTL = time.Minute

func newJoinCommand(components Components) *cobra.Command {
	f := &clusterFlags{components: components}
	var ttl time.Duration
	c := &cobra.Command{
		Use:   "join-command [FILE]",
		Short: "Print a kubeadm join command with a new token",
		Long: `Creates a bootstrap token, and prints the kubeadm command by which a machine joins as a worker that Kubewright
does not manage. FILE is the cluster file, cluster.yaml by default. Its hosts need none of this: apply joins them.

The machine needs a container runtime, a kubelet, kubeadm, and the CNI configuration and plugins of another worker
(/etc/cni/net.d, /opt/cni/bin); with Calico, its images too. Unless DNS knows the endpoint, it also needs a line in
/etc/hosts, which is printed on standard error. Afterwards, approve its kubelet's serving certificate with "kubectl
certificate approve". It gets no local load balancer for the API.

Until the token expires, whoever has it can get a certificate in the name of any node. "kubeadm token list" on a control
plane node shows tokens, and "kubeadm token delete" revokes one. Kubewright does not log the token.`,
		Example: "  kubewright join-command\n  kubewright join-command prod.yaml --ttl 10m\n" +
			"  kubewright join-command --output json | jq -r .hosts",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if ttl < minJoinTTL {
				return usageError{fmt.Errorf("--ttl %s: expected at least %s", ttl, minJoinTTL)}
			}
			in, err := readInput(c, args, false)
			if err != nil {
				return err
			}
			w, err := f.open(c, in, "join-command")
			if err != nil {
				return err
			}
			defer w.Close()
			j, err := w.Join(c.Context(), ttl)
			if err != nil {
				return fmt.Errorf("a token to join with cannot be had: %w", err)
			}
			w.Close()
			if f.output == "text" {
				if j.Hosts != "" {
					fmt.Fprintf(c.ErrOrStderr(), "# The machine needs this line in its /etc/hosts before:\n# %s\n",
						j.Hosts)
				}
				fmt.Fprintf(c.ErrOrStderr(), "# The token expires at %s.\n", j.Until.Format(time.RFC3339))
			}
			return f.answer(c, j, true, func(out io.Writer) error {
				_, err := fmt.Fprintln(out, j.Command)
				return err
			})
		},
	}
	f.addOutput(c, "o")
	f.addHosts(c)
	c.Flags().DurationVar(&ttl, "ttl", 24*time.Hour, "how long the token is valid; at least 1m")
	return c
}
