package cli

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newStatus(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps}
	var watch, probe bool
	var interval time.Duration
	var failOn string
	c := &cobra.Command{
		Use:   "status [FILE]",
		Short: "Show cluster health, problems and suggested fixes",
		Long: `Connects to all hosts in the cluster file (default cluster.yaml) and shows the state of the nodes,
control plane, etcd, API endpoint, certificates, versions, managed add-ons and Pod network. It then lists problems
with their fixes, and warnings. Hints show Pods that are pending for lack of CPU or memory, the effect of adding a
worker, and idle workers.

It also checks that the controller manager and the scheduler have leaders, that the API admits Pods (with a
server-side dry run), and that Pods are scheduled, start and have unique addresses. It reports webhooks and
APIServices that are not available, and namespaces that are stuck in Terminating. Manifests and charts that are not
ready, and LoadBalancer Services without an address, are warnings.

On nodes, it checks that API servers reach the kubelet, that the paths that Pods need exist and are writable, and
that name servers respond. With --probe, it also starts a small Pod on every reachable node, checks its network, DNS
and log, tests with a second Pod that NetworkPolicies are enforced, and deletes both. It then creates a Service, which
every node must reach; a cluster of more than 64 nodes uses a sample for that.

It takes no locks, changes no configuration and needs no bundle. It queries the hosts directly, so it also works
when all API servers are down. The state "unknown" means that a component could not be queried, not that it is down.

Exits with 0 if the cluster is healthy, and with 1 if it has a problem or a check has no result. With --fail-on
warning, it also exits with 1 on warnings, such as a failed backup or a certificate that expires soon. Hints never
affect the exit code.

With --watch, it refreshes the status over the same connections until you press Ctrl-C, and then exits with 0.
Unreachable hosts are retried continuously. On a terminal, each update replaces the previous one, with problems
first. Otherwise, updates are printed one after another.

With --output json, it prints one object (with --watch, one per line) with these fields:
  cluster, time, well (true if healthy)
  findings (severity, reason, cause, subject, peer, kind, host, message, remedy)
  nodes, controlPlanes
  etcd (members, quorum, voters, healthy, mayFail, alarms)
  etcdEvents (like etcd; only with a separate etcd for events)
  endpoint, certificates, versions, addons, requests
  podNetwork (nodes, asked, fromHost, pods, api, dns, from)
  backups (newest, tested, unknown)
  capacity (pending, idle, hints)
  leases (component, lease, holder, state)
  checks (name, state, why)
  ingress (addresses, hostPorts)
  applications (kind, name, phase, why)
  probe (nodes, passed, failed, cluster, serviceNodes, policies; with --probe)
A state is "well" (healthy), "wrong" (unhealthy) or "unknown". Existing fields are stable; later releases may add
more.`,
		Example: "  kubewright status\n  kubewright status prod.yaml --output json | jq .findings\n" +
			"  kubewright status --probe\n  kubewright status --fail-on warning\n  kubewright status --watch\n" +
			"  kubewright status --watch --interval 30s --output json |\n" +
			"    jq --unbuffered -r '.time + \" \" + .findings[].message'",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkInterval(c, watch, interval); err != nil {
				return err
			}
			severity, err := parseFailOn(c, watch, failOn)
			if err != nil {
				return err
			}
			if watch && probe {
				return cmdline.Usagef("--probe cannot be used with --watch, because every update would start Pods")
			}

			in, err := readInput(c, args, clusterFileOnly)
			if err != nil {
				return err
			}
			session, err := f.open(c, in, "status")
			if err != nil {
				if watch && errors.Is(err, context.Canceled) {
					return nil // an interrupt is the normal way to end --watch
				}
				return err
			}
			defer session.Close()

			if watch {
				return watchStatus(c, f.output, session, interval)
			}

			collect := status.Collect
			if probe {
				collect = status.Probe
			}
			s, err := collect(c.Context(), session.Session)
			if err != nil {
				return err
			}
			session.Close() // end the progress display before printing
			return f.printResult(c, s, s.Passes(severity), report.Fitted(c.OutOrStdout(), report.Status, s))
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	c.Flags().StringVar(&failOn, "fail-on", "error",
		"lowest `severity` that makes the command exit with 1: error or warning")
	completeFlag(c, "fail-on", "error", "warning")
	c.Flags().BoolVar(&probe, "probe", false, "test every node with a Pod, and a new Service")
	c.Flags().BoolVarP(&watch, "watch", "w", false, "refresh the status until interrupted")
	c.Flags().DurationVar(&interval, "interval", defaultInterval,
		"pause between updates with --watch; at least 1s")
	return c
}

func checkInterval(c *cobra.Command, watch bool, interval time.Duration) error {
	switch {
	case !watch && c.Flags().Changed("interval"):
		return cmdline.Usagef("--interval requires --watch")
	case interval < time.Second:
		return cmdline.Usagef("--interval %s: expected at least 1s", interval)
	}
	return nil
}

func parseFailOn(c *cobra.Command, watch bool, value string) (plan.Severity, error) {
	switch {
	case watch && c.Flags().Changed("fail-on"):
		return "", cmdline.Usagef("--fail-on cannot be used with --watch, which always exits with 0")
	case value == "error":
		return plan.Error, nil
	case value == "warning":
		return plan.Warning, nil
	}
	return "", cmdline.Usagef("--fail-on %q: expected error or warning", value)
}

// defaultInterval is the default pause between updates for --watch.
const defaultInterval = 5 * time.Second

// watchStatus shows the status repeatedly until it is interrupted. An interrupt is not an error. On a terminal, each
// text update replaces the previous one; otherwise updates are appended.
func watchStatus(c *cobra.Command, output string, session *clusterSession, interval time.Duration) error {
	begin := func() {} // called before each update
	show := report.PrintStatuses(c.OutOrStdout(), output)
	_, toTerminal := ui.ScreenOf(c.OutOrStdout())
	if live, canRedraw := session.view.(ui.Live); canRedraw && toTerminal && output == "text" {
		begin, show = report.DrawStatuses(live, interval)
	} else {
		session.view.Close() // the progress display would overwrite the output
	}

	err := status.Follow(c.Context(), session.Session, interval, begin, show)
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}
