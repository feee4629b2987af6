package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/words"
)

func newReset(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps}
	var yes, all, forget bool
	var file string
	c := &cobra.Command{
		Use:   "reset HOST... | --all | --forget HOST...",
		Short: "Uninstall from some hosts, or remove the whole cluster",
		Long: `Removes everything that Kubewright installed on the hosts, in reverse order, and restores their
previous files, systemd units, packages, kernel parameters and swap. The cluster's containers and images on these
hosts are deleted, but images stored in the cluster's registry are kept.

Only hosts that belong to this cluster are reset. A host that is no longer in the cluster file is forgotten after it
is reset.

If a host was removed from the cluster file and is permanently gone, use --forget to stop plans from mentioning it.
The host is not contacted, and nothing is removed from it.

Press Ctrl-C once to stop after the running steps, or twice to abort. Both are safe: run the command again to
resume.`,
		Example: "  kubewright reset worker07\n  kubewright reset --all --file prod.yaml\n" +
			"  kubewright reset --forget worker09",
		RunE: func(c *cobra.Command, args []string) error {
			if all == (len(args) > 0) {
				return cmdline.Usagef("specify either host names or --all")
			}
			if all && forget {
				return cmdline.Usagef("--forget requires host names and cannot be used with --all")
			}
			in, err := readInput(c, []string{file}, false)
			if err != nil {
				return err
			}
			if !yes {
				if err := requireInteractive(c, f.output); err != nil {
					return err
				}
			}
			start := time.Now()
			w, err := f.open(c, in, "reset")
			if err != nil {
				return err
			}
			defer w.Close()
			names := args
			if all {
				names = operation.ResettableHosts(w.Session)
			}
			err = reset(c, w, names, forget, !yes)
			w.end(err)
			w.Close()
			if err == nil && f.output == "text" {
				done := "reset"
				if forget {
					done = "forgotten"
				}
				fmt.Fprintf(c.OutOrStdout(), "%s %s in %s.\n", words.Count(len(names), "host"), done,
					ui.Seconds(time.Since(start)))
			}
			return err
		},
	}
	f.add(c, "o")
	f.addLockTimeout(c)
	c.Flags().BoolVar(&forget, "forget", false,
		"stop tracking hosts that were removed from the cluster file and are permanently gone, without contacting them")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&all, "all", false, "reset all hosts, including those removed from the cluster file")
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	return c
}

// reset uninstalls Kubernetes from the given hosts or, with --forget, only stops tracking them. It optionally asks for
// confirmation first.
func reset(c *cobra.Command, w *clusterSession, names []string, forget, confirm bool) error {
	known := operation.ResettableHosts(w.Session)
	for _, name := range names {
		if !slices.Contains(known, name) {
			return cmdline.Usagef(
				"unknown host %s: it is neither in the cluster file nor a former host of this cluster", name)
		}
	}
	all, hosts := strings.Join(names, ", "), words.Count(len(names), "host")
	question := fmt.Sprintf(
		"Remove everything that Kubewright installed from %s? Containers and images on %s will be deleted.", all, hosts)
	if forget {
		question = fmt.Sprintf(
			"Forget %s? Everything that Kubewright installed on %s will remain, and resetting this cluster will no "+
				"longer remove it. Plans will stop mentioning forgotten hosts.", all, hosts)
	}
	if confirm {
		w.view.Pause()
		err := ask(c, question, engine.ErrDeclined)
		w.view.Resume()
		if err != nil {
			return err
		}
	}
	if forget {
		return operation.Forget{Hosts: names}.Run(c.Context(), w.Session)
	}
	return operation.Reset{Hosts: names}.Run(c.Context(), w.Session)
}
