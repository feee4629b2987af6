package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

func newEtcd(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use:     "etcd",
		Short:   "Recover etcd after a permanent loss of quorum",
		Example: "  kubewright etcd recover --from cp1",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newEtcdRecover(deps))
	return c
}

func newEtcdRecover(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, skipsForeign: true, changes: true, checksClusterName: true, bundle: requiredBundle,
		inputs: cluster.Selection{Required: cluster.EtcdFiles}}
	var consent nameConfirmation
	var file, from string
	var events bool
	c := &cobra.Command{
		Use:   "recover --from HOST",
		Short: "Rebuild etcd from one surviving member",
		Long: `Use this command when etcd has permanently lost quorum, because most members and their data are gone.
The member on HOST becomes a new single-member cluster with its current data. Writes that reached only other members
are lost. On all other reachable hosts, etcd is stopped and its data is renamed to member.aside-TIME, never deleted.

Recovery is refused if any reachable member still has quorum, or if HOST has no etcd data.

Unreachable hosts must not come back with their old data, because they could form a second cluster (split brain).
Reinstall or reset them, or remove them from the cluster file.

You must type the cluster name to confirm (in scripts, pass --yes and --cluster NAME). The control plane components
then restart, and the API becomes available again. Afterwards, run "kubewright apply": the other members rejoin one
at a time, with empty data directories.

With --events, only the separate etcd cluster for events is recovered.

Ctrl-C is deferred while the member runs with --force-new-cluster. To resume an interrupted recovery, run the
command again.`,
		Example: "  kubewright etcd recover --from cp1\n" +
			"  kubewright etcd recover --from cp1 --file prod.yaml --yes --cluster prod",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			start := time.Now()
			session, err := consent.open(c, f, file, "recover etcd of")
			if err != nil {
				return err
			}
			defer session.Close()

			etcdCluster := facts.MainEtcd
			if events {
				etcdCluster = facts.EventsEtcd
			}

			session.declareAction(c, history.Recovery, fmt.Sprintf("recover %s from %s", etcdCluster, from))
			var unreachable []string
			err = operation.RecoverEtcd(c.Context(), session.Session,
				bundle.NewSet(session.bundle, session.apply.Bundles...), etcdCluster, from,
				func(r operation.EtcdRecovery) error {
					unreachable = r.Unreachable
					return session.confirmPreview(c, f.output, func(out io.Writer) error {
						return report.RecoveryPreview(out, r)
					})
				})

			next := "To rejoin the other members, run:"
			if len(unreachable) > 0 {
				next = "Reinstall " + strings.Join(unreachable, ", ") +
					" or update the cluster file to remove them. Then, to rejoin the other members, run:"
			}

			apply := "kubewright apply" + fileArgument(file)
			result := fmt.Sprintf(
				"Recovered %s on %s as a single-member cluster in %s. API servers recover automatically. "+
					"%s\n\n  %s\n", etcdCluster, from, ui.Seconds(time.Since(start)), next, apply)
			result += report.AfterRecovery(events)
			return f.finish(c, session, result, err)
		},
	}

	f.addCommonFlags(c, outputShorthand)
	f.addLockTimeout(c)
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.Flags().StringVar(&from, "from", "", "host whose etcd data is kept")
	c.Flags().BoolVar(&events, "events", false,
		"recover the etcd cluster for events (etcd.events) instead of the main one")
	c.Flags().BoolVarP(&consent.yes, "yes", "y", false, "do not ask for confirmation; requires --cluster")
	c.Flags().StringVar(&consent.name, "cluster", "", "cluster name, to confirm together with --yes")
	_ = c.MarkFlagRequired("from") // Marking the flag cannot fail, because the flag exists.
	return c
}
