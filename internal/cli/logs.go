package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/inspect/logs"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// followInterval is the polling interval for --follow.
const followInterval = time.Second

func newLogs(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps}
	var file string
	request := logs.Request{}
	var follow bool
	c := &cobra.Command{
		Use:   "logs HOST COMPONENT",
		Short: "Show the logs of a component on a host",
		Long: `Shows the last lines of a component's log on one host. It reads the log over SSH, so it works even
when the API server or the kubelet is down.

COMPONENT is one of:
  - a service: kubelet, containerd, crio, docker, cri-docker, dns-cache,
    metrics-proxy, metrics-exporter, registry, endpoint (the API load balancer)
    or time (chrony)
  - kernel
  - audit: the requests that this control plane node's API server handled
  - a systemd unit with its suffix, such as sshd.service
  - a container name, such as etcd, kube-apiserver, kube-controller-manager,
    kube-scheduler, kube-proxy, kube-flannel, kubewright-policy or coredns

If several containers have the same name, the newest one is shown.`,
		Example: "  kubewright logs m1 kubelet\n  kubewright logs m1 kube-apiserver --previous\n" +
			"  kubewright logs m1 etcd --lines 1000 --follow\n  kubewright logs m1 kernel --file prod.yaml",
		Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if request.Lines < 1 {
				return cmdline.Usagef("--lines %d: expected at least 1", request.Lines)
			}
			if follow && request.Previous {
				return cmdline.Usagef("--follow and --previous cannot be used together")
			}

			f.onlyHost = args[0]
			request.Host = args[0]
			request.Component = args[1]
			session, err := f.openFile(c, []string{cmp.Or(file, clusterFile)}, "logs")
			if err != nil {
				return err
			}
			defer session.Close()
			return streamLog(c.Context(), c, f.output, session, request, follow)
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	c.Flags().StringVar(&file, "file", clusterFile, "cluster file (in this command, -f means --follow)")
	c.Flags().IntVarP(&request.Lines, "lines", "n", 100, "number of most recent lines to show")
	c.Flags().BoolVarP(&request.Previous, "previous", "p", false,
		"show the log of the previous, terminated container")
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new lines, until interrupted")
	return c
}

// streamLog prints log lines, and names their source on standard error. In JSON output, each batch of lines is one
// object on its own line. With --follow, it keeps retrying while the component or its host restarts.
func streamLog(ctx context.Context, c *cobra.Command, output string, session *clusterSession, request logs.Request,
	follow bool) error {
	session.view.Close() // the progress display would overwrite the log lines
	source := ""         // the source of the previous batch; empty until the log has been found
	for {
		batch, err := logs.Read(ctx, session.Session, request)
		switch {
		case ctx.Err() != nil && follow:
			return nil // an interrupt is the normal way to end --follow
		case err != nil && source == "": // the first read failed, so there is no log to wait for
			return err
		case err != nil: // the component or its host is probably restarting
			fmt.Fprintf(c.ErrOrStderr(), "-- %s; trying again\n", err.Error())
		default:
			err = printLogBatch(c, output, batch, source)
		}

		readSucceeded := batch.Source != ""
		if readSucceeded && err != nil { // the error comes from printing, which is not retried
			return err
		}
		if readSucceeded { // the next read continues after this batch
			source = batch.Source
			request.After = batch.Cursor
		}
		if !follow {
			return nil
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(followInterval):
		}
	}
}

// printLogBatch prints a batch of log lines. As text, it names the source whenever that changes. As JSON, it omits
// empty batches except for the first.
func printLogBatch(c *cobra.Command, output string, batch container.LogFound, previousSource string) error {
	if output == "json" {
		if len(batch.Lines) == 0 && previousSource != "" {
			return nil
		}
		return json.NewEncoder(c.OutOrStdout()).Encode(batch)
	}

	if batch.Source != previousSource {
		fmt.Fprintf(c.ErrOrStderr(), "-- %s\n", batch.Source)
	}
	return report.Log(c.OutOrStdout(), batch.Lines)
}
