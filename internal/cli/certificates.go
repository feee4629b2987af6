package cli

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newCertificates(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps}
	c := &cobra.Command{
		Use:     "certificates [FILE]",
		Aliases: []string{"certs"},
		Short:   "List keys and certificates; rotate CAs and keys",
		Long: `Lists the cluster's keys, and the certificates on its hosts grouped by issuer. Certificates with the
same issuer and purpose share a row, which shows the earliest expiry date. FILE is the cluster file (default
cluster.yaml).

Kubelets renew their own certificates, and a timer on each host renews the others. To replace a CA, use "kubewright
certificates rotate".

Exits with 1 if a certificate is expired or unreadable, or if a host is unreachable.`,
		Example: "  kubewright certificates\n  kubewright certificates prod.yaml --host cp1\n" +
			"  kubewright certificates rotate --ca kubernetes",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			in, err := readInput(c, args, clusterFileOnly)
			if err != nil {
				return err
			}

			// Even with --host, connect to the control plane nodes too, because they report the status of the keys.
			f.onlyControlPlanes = f.onlyHost != ""
			session, err := f.open(c, in, "certificates")
			if err != nil {
				return err
			}
			defer session.Close()

			list, err := status.Certificates(c.Context(), session.Session, f.onlyHost)
			if err != nil {
				return err
			}
			session.Close() // end the progress display before printing
			return f.printResult(c, list, list.Healthy, func(out io.Writer) error {
				return report.Certificates(out, list)
			})
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	c.Flags().StringVar(&f.onlyHost, "host", "", "list only the certificates of this host")
	c.AddCommand(newCertificatesRotate(deps), newCertificatesDistrust(deps),
		newCertificatesForget(deps))
	return c
}
