package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/ui"
)

func newEtcd(components Components) *cobra.Command {
	c := &cobra.Command{
		Use:     "etcd",
		Short:   "Recover etcd after a permanent loss of quorum",
		Example: "  kubewright etcd recover --from cp1",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(newEtcdRecover(components))
	return c
}

func newEtcdRecover(components Components) *cobra.Command {
	f := &clusterFlags{components: components}
	var consent typedName
	var file, from string
	var events bool
	c := &cobra.Command{
		Use:   "recover --from HOST",
		Short: "Rebuild etcd from one surviving member",
		Long: `For when etcd has no quorum, and never will: most of its members are gone with their data. The member on HOST becomes a cluster of itself, with what it has. Writes are lost that only
other members had. On all other hosts that answer, etcd ends, and its data is set aside, never deleted: it lies beside as member.aside-TIME.

It is refused while any member answers that has a quorum, and of a host that has no data of a member. Unreachable hosts must not come back as they are: with what they have they could
make a second cluster. Have them reinstalled, or reset, or take them out of the cluster file.

It asks for the name of the cluster before. In scripts, --yes and --cluster NAME say the same. After it, the control planes restart, the API answers again, and "kubewright apply" has the other members rejoin with empty data, one
after the other. With --events all of it is about the etcd for events alone. An interrupt (Ctrl-C) is heard before the member has begun to be alone, or when it runs as always again. An interrupted recovery goes on when it is run again.`,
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
			err = w.RecoverEtcd(c.Context(), w.bundle, of, from, func(r converge.EtcdRecovery) error {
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
				next := "The others rejoin with"
				if len(unreachable) > 0 {
					next = "When " + strings.Join(unreachable, ", ") +
						" were reinstalled, or are no longer in the cluster file, the others rejoin with"
				}
				apply := "kubewright apply" + unlessDefault(file)
				fmt.Fprintf(c.OutOrStdout(),
					"%s on %s is a cluster of one member, in %s; API servers come back by themselves. %s\n\n  %s\n", of,
					from, ui.Seconds(time.Since(start)), next, apply)
				fmt.Fprint(c.OutOrStdout(), afterRecovery(events))
			}
			return err
		},
	}
	f.add(c, "o")
	f.addLockTimeout(c)
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.Flags().StringVar(&from, "from", "", "the host whose member has the data that is to be the cluster's")
	c.Flags().BoolVar(&events, "events", false, "recover the etcd for events (etcd.events), not the main one")
	c.Flags().BoolVarP(&consent.yes, "yes", "y", false, "do not ask; wants --cluster")
	c.Flags().StringVar(&consent.name, "cluster", "", "name of the cluster, with --yes")
	_ = c.MarkFlagRequired("from") // the flag is there
	return c
}

// afterRecovery says what to restart. The member may have lagged, and a watch that resumes at a revision which it has
// yet to reach misses all changes until then.
func afterRecovery(events bool) string {
	if events {
		return "\nThen restart what watches events, such as event exporters: their watches may have gone silent.\n"
	}
	return "\nThen restart your controllers and operators: if that member lagged, their watches miss changes.\n"
}

// showRecovery says what is done, and what is lost by it.
func showRecovery(out io.Writer, r converge.EtcdRecovery) error {
	var b strings.Builder
	if r.Again {
		fmt.Fprintf(&b,
			"The member of etcd on %s is a cluster of itself already; this completes an interrupted recovery.\n",
			r.Host)
	} else {
		fmt.Fprintf(&b,
			"The data of the member of etcd on %s becomes the cluster's, and writes are lost that only other members "+
				"had.\n", r.Host)
	}
	if len(r.Ends) > 0 {
		fmt.Fprintf(&b, "On %s etcd ends, and what it has is set aside, not deleted.\n", strings.Join(r.Ends, ", "))
	}
	if len(r.Restarts) > 0 {
		fmt.Fprintf(&b, "On %s the control plane, the kubelet and kube-proxy restart.\n", strings.Join(r.Restarts, ", "))
	}
	if len(r.Unreachable) > 0 {
		fmt.Fprintf(&b,
			"No answer from %s: must not come back as before, for with what is there, that could be a second "+
				"cluster. Reinstall, or remove from the cluster file.\n", strings.Join(r.Unreachable, ", "))
	}
	_, err := io.WriteString(out, ui.Printable(b.String()))
	return err
}
