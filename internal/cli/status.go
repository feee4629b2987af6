package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/plan"
)

func newStatus(components Components) *cobra.Command {
	f := &clusterFlags{components: components}
	var watch bool
	var interval time.Duration
	c := &cobra.Command{
		Use:   "status [FILE]",
		Short: "Show the health of a cluster, its problems, and how to fix them",
		Long: `Connects to all hosts of a cluster file, cluster.yaml by default, and shows nodes, control planes, etcd,
the endpoint, certificates, versions, the add-ons that Kubewright manages, and what Pods reach over the network; then
problems with their fixes, and warnings. It takes no locks, changes no setting, and needs no bundle. Hosts are
asked directly, so it also works when no API server does. What could not be asked is "unknown", which does not mean that it
is down.

Hints say which Pods are pending for want of CPU or memory and what one more worker would do, and which workers are
idle.

Exits with 0 if the cluster is healthy, warnings and hints aside, and with 1 if it is not.

With --watch it looks again and again, over the same connections, until it is interrupted (Ctrl-C), and then exits
with 0. Unreachable hosts are retried all the while. On a terminal each look is drawn over the one before, problems
first; elsewhere they are written one after another.

With --output json the same is printed as one object: cluster, time, well, findings (severity, kind, host, message,
remedy), nodes, controlPlanes, etcd (members, quorum, voters, healthy, mayFail, alarms), etcdEvents (likewise, if
there is one for events), endpoint, certificates, versions, addons, requests, podNetwork (nodes, asked, pods, api,
dns, from), backups (newest, tested), capacity (pending, idle, hints). States are well (healthy), wrong (unhealthy) or
unknown. Fields that are there stay as they are; new ones may come. With --watch each look is an object on a line of its own.`,
		Example: "  kubewright status\n  kubewright status prod.yaml --output json | jq .findings\n" +
			"  kubewright status --watch\n" +
			"  kubewright status --watch --interval 30s --output json |\n" +
			"    jq --unbuffered -r '.time + \" \" + .findings[].message'",
		Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := checkInterval(c, watch, interval); err != nil {
				return err
			}
			in, err := readInput(c, args, false)
			if err != nil {
				return err
			}
			w, err := f.open(c, in, "status")
			if err != nil {
				if watch && errors.Is(err, context.Canceled) {
					return nil
				}
				return err
			}
			defer w.Close()
			if watch {
				return watchStatus(c, f.output, w, interval)
			}
			s, err := w.Status(c.Context())
			if err != nil {
				return err
			}
			w.Close()
			return f.answer(c, s, s.Healthy, func(out io.Writer) error { return showStatus(out, s) })
		},
	}
	f.addOutput(c, "o")
	f.addHosts(c)
	c.Flags().BoolVarP(&watch, "watch", "w", false, "look again and again until it is interrupted")
	c.Flags().DurationVar(&interval, "interval", defaultInterval,
		"how long --watch rests between two looks; at least 1s")
	return c
}

func checkInterval(c *cobra.Command, watch bool, interval time.Duration) error {
	switch {
	case !watch && c.Flags().Changed("interval"):
		return usageError{errors.New("--interval is of --watch: say both")}
	case interval < time.Second:
		return usageError{fmt.Errorf("--interval %s: expected at least 1s", interval)}
	}
	return nil
}

// showStatus prints a status as text. Problems come last, where users look first.
func showStatus(out io.Writer, s converge.Status) error {
	for _, t := range statusTables(s) {
		if err := t.write(out, t.rows); err != nil {
			return err
		}
		fmt.Fprintln(out)
	}
	for _, line := range statusSums(s) {
		fmt.Fprintln(out, line)
	}
	if s.Capacity != nil && len(s.Capacity.Hints) > 0 {
		fmt.Fprint(out, "\nHints:\n")
		for _, hint := range s.Capacity.Hints {
			if err := showFinding(out, s.Cluster, hint); err != nil {
				return err
			}
		}
	}
	return showFindings(out, s)
}

// statusSums are what it comes to, a line each.
func statusSums(s converge.Status) []string {
	list := []string{fmt.Sprintf("Etcd: %s.", s.Etcd.Text())}
	if s.EtcdEvents != nil {
		list = append(list, fmt.Sprintf("Etcd for events: %s.", s.EtcdEvents.Text()))
	}
	list = append(list, fmt.Sprintf("Endpoint: %s.", endpointText(s.Endpoint)),
		fmt.Sprintf("Pod network: %s.", s.PodNetwork.Text()),
		fmt.Sprintf("Certificates: %s.", certificatesText(s.Certificates)), fmt.Sprintf("Versions: %s.",
			versionsText(s.Versions)))
	if s.Backups != nil {
		list = append(list, fmt.Sprintf("Backups: %s.", s.Backups.Text(s.Time)))
	}
	if c := s.Capacity; c != nil && (len(c.Hints) > 0 || c.Why != "") { // --watch has no line to spare
		list = append(list, fmt.Sprintf("Capacity: %s.", c.Text()))
	}
	return list
}

// showFindings are problems and warnings, each with its fix, or that there are none.
func showFindings(out io.Writer, s converge.Status) error {
	if len(s.Findings) == 0 {
		_, err := fmt.Fprintf(out, "\n%s is healthy.\n", s.Cluster)
		return err
	}
	titles := map[plan.Severity]string{plan.SeverityError: "Problems:", plan.SeverityWarning: "Warnings:"}
	var last plan.Severity
	for _, f := range s.Findings {
		if f.Severity != last {
			fmt.Fprintf(out, "\n%s\n", titles[f.Severity])
			last = f.Severity
		}
		if err := showFinding(out, s.Cluster, f); err != nil {
			return err
		}
	}
	return nil
}

// showFinding is what is wrong with a host or the cluster, and below it what to do.
func showFinding(out io.Writer, cluster string, f plan.Finding) error {
	text := fmt.Sprintf("%s: %s", cmp.Or(f.Host, cluster), f.Message)
	if f.Remedy != "" {
		text += "\n" + f.Remedy
	}
	_, err := fmt.Fprintf(out, "  %s\n", strings.ReplaceAll(text, "\n", "\n    "))
	return err
}

func endpointText(e converge.EndpointStatus) string {
	text := fmt.Sprintf("%s, %s", e.Address, e.Kind)
	if e.Public != "" {
		text += " at " + e.Public
	}
	if len(e.Holders) > 0 {
		text += ", held by " + strings.Join(e.Holders, " and ")
	}
	for _, part := range []struct {
		list      []converge.BalancerStatus
		how, what string
	}{{e.Paths, "answers there from", "host"}, {e.Balancers, "answers through", "load balancer"}} {
		if len(part.list) == 0 {
			continue
		}
		healthy, unknown := 0, 0
		for _, b := range part.list {
			switch b.State {
			case converge.Healthy:
				healthy++
			case converge.Unknown:
				unknown++
			}
		}
		text += fmt.Sprintf("; an API server %s %d of %s", part.how, healthy, count(len(part.list), part.what))
		if unknown > 0 {
			text += fmt.Sprintf(", %d unknown", unknown)
		}
	}
	return text
}

// certificatesText says until when all of those that are known are valid.
func certificatesText(list []converge.CertificateStatus) string {
	if len(list) == 0 {
		return "none were found"
	}
	readable := slices.DeleteFunc(slices.Clone(list), func(c converge.CertificateStatus) bool {
		return c.Problem != ""
	})
	if len(readable) == 0 {
		return fmt.Sprintf("none of %d can be read", len(list))
	}
	first := slices.MinFunc(readable, func(a, b converge.CertificateStatus) int { return a.Until.Compare(b.Until) })
	return fmt.Sprintf("%d; the first expires on %s (%s on %s)",
		len(list), first.Until.Format(time.DateOnly), first.Path, first.Host)
}

// versionsText names the versions of Kubernetes, and where there are several, whose they are.
func versionsText(list []converge.VersionStatus) string {
	switch len(list) {
	case 0:
		return "unknown"
	case 1:
		return "Kubernetes " + list[0].Version
	}
	var all []string
	for _, v := range list {
		of := v.Of
		const most = 3
		if more := len(of) - most; more > 0 {
			of = append(slices.Clone(of[:most]), fmt.Sprintf("%d more", more))
		}
		all = append(all, fmt.Sprintf("%s (%s)", v.Version, strings.Join(of, ", ")))
	}
	return "Kubernetes " + strings.Join(all, ", ")
}
