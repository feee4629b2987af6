package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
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
	f := &clusterFlags{deps: deps}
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
			w, err := consent.open(c, f, file, "recover etcd of")
			if err != nil {
				return err
			}
			defer w.Close()
			of := facts.MainEtcd
			if events {
				of = facts.EventsEtcd
			}
			var unreachable []string
			err = operation.RecoverEtcd(c.Context(), w.Session, w.bundle, of, from, func(r operation.EtcdRecovery) error {
				unreachable = r.Unreachable
				w.view.Pause()
				defer w.view.Resume()
				if f.output == "text" {
					if err := showRecovery(c.OutOrStdout(), r); err != nil {
						return err
					}
				}
				return consent.ask(c, w.cluster.Name)
			})
			w.end(err)
			w.Close()
			if err == nil && f.output == "text" {
				next := "To rejoin the other members, run:"
				if len(unreachable) > 0 {
					next = "Reinstall " + strings.Join(unreachable, ", ") +
						" or update the cluster file to remove them. Then, to rejoin the other members, run:"
				}
				apply := "kubewright apply" + fileArgument(file)
				fmt.Fprintf(c.OutOrStdout(),
					"Recovered %s on %s as a single-member cluster in %s. API servers recover automatically. %s\n\n  %s\n", of,
					from, ui.Seconds(time.Since(start)), next, apply)
				fmt.Fprint(c.OutOrStdout(), afterRecovery(events))
			}
			return err
		},
	}
	f.add(c, "o")
	f.addLockTimeout(c)
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.Flags().StringVar(&from, "from", "", "host whose etcd data is kept")
	c.Flags().BoolVar(&events, "events", false, "recover the etcd cluster for events (etcd.events) instead of the main one")
	c.Flags().BoolVarP(&consent.yes, "yes", "y", false, "do not ask for confirmation; requires --cluster")
	c.Flags().StringVar(&consent.name, "cluster", "", "cluster name, to confirm together with --yes")
	_ = c.MarkFlagRequired("from") // Marking the flag cannot fail, because the flag exists.
	return c
}

// afterRecovery returns advice on which clients to restart after an etcd recovery. The surviving member may have
// lagged, and a watch that resumes at a revision that the member has not reached yet misses all changes until then.
func afterRecovery(events bool) string {
	if events {
		return "\nThen restart clients that watch events, such as event exporters: their watches may miss events.\n"
	}
	return "\nThen restart your controllers and operators: if the surviving member lagged, their watches miss changes.\n"
}

// showRecovery prints what the recovery will do and what will be lost.
func showRecovery(out io.Writer, r operation.EtcdRecovery) error {
	var b strings.Builder
	if r.Again {
		fmt.Fprintf(&b,
			"The etcd member on %s is already a single-member cluster; resuming the interrupted recovery.\n",
			r.Host)
	} else {
		fmt.Fprintf(&b,
			"etcd will be rebuilt from the data on %s. Writes that reached only other members will be lost.\n", r.Host)
	}
	if len(r.Ends) > 0 {
		fmt.Fprintf(&b, "On %s, etcd will be stopped and its data moved aside, not deleted.\n", strings.Join(r.Ends, ", "))
	}
	if len(r.Restarts) > 0 {
		fmt.Fprintf(&b, "The control plane components, the kubelet and kube-proxy will restart on %s.\n", strings.Join(r.Restarts, ", "))
	}
	if len(r.Unreachable) > 0 {
		fmt.Fprintf(&b,
			"Unreachable: %s. These hosts must not come back with their old data, because they could form a second "+
				"cluster. Reinstall them, or remove them from the cluster file.\n", strings.Join(r.Unreachable, ", "))
	}
	_, err := io.WriteString(out, ui.Printable(b.String()))
	return err
}
