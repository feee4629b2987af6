package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newCheck(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, bundle: optionalBundle,
		inputs: cluster.Selection{Required: cluster.AllInputs}}
	c := &cobra.Command{
		Use:   "check [FILE]",
		Short: "Run preflight checks on the hosts",
		Long: `Connects to all hosts in the cluster file (default cluster.yaml) and checks:
  - SSH and sudo access
  - distribution, kernel and cgroups
  - CPUs, memory and etcd disk size, against "kubewright size"
  - free disk space
  - fsync latency of etcd's disks, against etcd's documented limit
  - clock skew, name servers and duplicate IP addresses
  - the path MTU between hosts, and ports in use
  - connections between hosts for the API, etcd, the kubelet and the Pod network
  - addresses, routes and name servers that overlap the Pod or Service CIDRs
  - host files that override kernel parameters or disable modules
  - deprecated features, and whether anything blocks the plan
  - backup stores, by writing, reading and deleting a test object

It works on fresh machines and on a running cluster, takes no locks and changes no configuration. The disk test
writes to etcd's disks for 3 seconds (1 second on a running cluster), which can briefly slow a busy etcd. The
network tests send pings, TCP and UDP packets between hosts, ARP requests for the hosts' addresses, and DNS queries
for kubernetes.io.

Exits with 1 if a check fails or cannot be completed. Warnings do not affect the exit code.

With --output json, it prints one object with the fields cluster, time, ready and checks (name, kind, host, outcome,
value, reason, message, remedy). An outcome is pass, warn, fail or unknown.`,
		Example: `  kubewright check
  kubewright check -f prod.yaml -o json |
    jq '.checks[] | select(.outcome != "pass")'`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			session, err := f.openFile(c, args, "check")
			if err != nil {
				return err
			}
			defer session.Close()
			checks, err := doctor.RunChecks(c.Context(), session.Session, session.apply, session.noPlan)
			if err != nil {
				return err
			}
			session.Close() // end the progress display before printing
			return f.printResult(c, checks, checks.Ready, report.Fitted(c.OutOrStdout(), report.Checks, checks))
		},
	}
	f.addCommonFlags(c, outputShorthand)
	return c
}
