package cli

import (
	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newDoctor(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, bundle: optionalBundle,
		inputs: cluster.Selection{Optional: cluster.AllInputs}}
	c := &cobra.Command{
		Use:   "doctor [FILE]",
		Short: "Find out why a cluster is unhealthy",
		Long: `Runs the checks of "kubewright status" and "kubewright check", compares the hosts with the cluster
file, and reads their kernel logs, etcd's logs and, if Pod traffic is lost, their firewall rules. It then lists
the causes, most fundamental first, each with its evidence, the symptoms that it explains, and a fix. It links a
cause to a symptom only with evidence. Other problems are listed as "cause unknown", with the last distinct
errors of the failing components on up to five hosts. Other measurements are listed as observations.

It detects:
  - unreachable hosts and clock skew
  - full or read-only disks, and disks too slow for etcd
  - out-of-memory (OOM) kills and swap
  - duplicate IP addresses, MTU mismatches and ports in use
  - full conntrack and neighbor tables
  - expired or invalid certificates
  - missing kernel modules and missing images
  - unresponsive name servers
  - Pods that cannot reach other nodes, Services or DNS
  - dead webhooks, unavailable APIs and stale leader leases
  - corrupt runtime stores, and exhausted or duplicate Pod addresses
  - host files that override kernel settings or a service's flags
  - host networks that overlap the Pod or Service CIDRs
  - configuration drift

It takes no locks and changes no configuration. It runs the same disk and network tests as "kubewright check". Exits
with 0 if the cluster is healthy, and with 1 otherwise.

With --output json, it prints one object with the fields cluster, time, well (true if healthy), causes (name, title,
hosts, evidence, remedy, explains), observations (like causes), unexplained, lastErrors (host, source, errors),
drift, kernel, status and checks. The last two contain the output of "kubewright status" and "kubewright check".`,
		Example: "  kubewright doctor\n  kubewright doctor prod.yaml --output json | jq .causes",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			session, err := f.openFile(c, args, "doctor")
			if err != nil {
				return err
			}
			defer session.Close()
			diagnosis, err := doctor.Diagnose(c.Context(), session.Session, session.apply, session.noPlan)
			if err != nil {
				return err
			}
			session.Close() // end the progress display before printing
			return f.printResult(c, diagnosis, diagnosis.Healthy,
				report.Fitted(c.OutOrStdout(), report.Diagnosis, diagnosis))
		},
	}
	f.addCommonFlags(c, outputShorthand)
	return c
}
