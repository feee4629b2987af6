package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/operation/remote"
	"github.com/kubewright/kubewright/internal/ui/report"
)

const (
	maxExecParallel = 200
	maxExecTimeout  = 24 * time.Hour
	// execProgressStep is the number of hosts between two progress messages.
	execProgressStep = 100
)

func newExec(deps dependencies) *cobra.Command {
	f := &clusterFlags{deps: deps, connectsLater: true}
	var file string
	var execution remote.Exec
	c := &cobra.Command{
		Use:   "exec HOSTS... -- COMMAND...",
		Short: "Run a command on several hosts",
		Long: `Runs a command as root on the selected hosts, and prints equal results once. HOSTS are names of hosts,
pools or roles from the cluster file, or "all". If a name is ambiguous, write host=NAME, pool=NAME or role=NAME.

A single COMMAND argument is a script for /bin/sh. Several arguments are a program and its arguments, and are passed
unchanged. The command has no terminal and no input. A timeout, an interrupt or a lost connection kills it.

Hosts of another cluster refuse the command. There are no other safety checks: it takes no locks, drains no nodes,
ignores etcd quorum, and continues after a failure. For disruptive work, use "kubewright node reboot --run".

The command, but not its output, is stored in "kubewright history", if a control plane node is reachable. Values that
look like secrets are removed there; keep other secrets in files on the hosts.

Exits with 0 if the command succeeds on every host, and with 1 otherwise.`,
		Example: `  kubewright exec all -- uname -r
  kubewright exec control-plane w1 -- 'df -h /var | tail -n 1'
  kubewright exec gpu --timeout 30s --output json -- nvidia-smi -L`,
		Args: func(c *cobra.Command, args []string) error {
			hostCount := c.ArgsLenAtDash() // the number of arguments before --, or -1 if there is no --
			hasCommand := hostCount >= 0 && hostCount < len(args) && strings.TrimSpace(args[hostCount]) != ""
			if hostCount < 1 || !hasCommand {
				return errors.New(`expected hosts, pools, roles or "all", then --, then a command`)
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if execution.Parallel < 1 || execution.Parallel > maxExecParallel {
				return cmdline.Usagef("--parallel %d: expected 1 to %d", execution.Parallel, maxExecParallel)
			}
			if execution.Timeout <= 0 || execution.Timeout > maxExecTimeout {
				return cmdline.Usagef("--timeout %s: expected more than 0s and at most %s", execution.Timeout,
					maxExecTimeout)
			}

			session, err := f.openFile(c, []string{file}, "exec")
			if err != nil {
				return err
			}
			defer session.Close()

			terms := args[:c.ArgsLenAtDash()]
			if execution.Hosts, _, err = selectHosts(session.cluster.Hosts, terms); err != nil {
				return err
			}

			execution.Cluster = session.cluster.Name
			execution.Command = args[c.ArgsLenAtDash():]
			description := "exec " + words.Join(terms, maxNames) + " -- " + describeCommand(c, execution.Command...)
			recording := remote.BeginRecording(c.Context(), session.cluster, session.connect,
				session.newAction(c, history.Exec, description))
			result := execution.Run(c.Context(), session.connect, func(finished int) {
				if finished%execProgressStep == 0 {
					session.event(event.Event{Kind: event.Note,
						Message: fmt.Sprintf("%d of %d hosts done", finished, len(execution.Hosts))})
				}
			})

			// Print first, so that the output does not wait for control plane nodes that are down.
			session.view.Pause()
			printVerbatim(c)
			err = f.printResult(c, result, result.Succeeded(),
				func(out io.Writer) error { return report.Exec(out, result) })
			session.view.Resume()
			session.warnIfUnrecorded(recording.End(actionResult(c.Context(), result.Succeeded(), nil)))
			return err
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	c.Flags().StringVarP(&file, "file", "f", clusterFile, "cluster file")
	c.Flags().IntVar(&execution.Parallel, "parallel", 32, "number of hosts that run the command at the same time")
	c.Flags().DurationVar(&execution.Timeout, "timeout", 5*time.Minute, "how long the command may run on each host")
	return c
}
