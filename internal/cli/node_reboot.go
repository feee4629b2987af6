package cli

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/ui"
	"github.com/kubewright/kubewright/internal/ui/report"
)

// maxRebootCommand is the size limit of --run, in bytes.
const maxRebootCommand = 64 << 10

// rebootFlags holds the flags of "node reboot".
type rebootFlags struct {
	clusterFlags
	all, needed, cancel, yes bool
	command                  string
	timeout                  time.Duration
}

func newNodeReboot(deps dependencies, file *string) *cobra.Command {
	f := &rebootFlags{clusterFlags: clusterFlags{deps: deps, changes: true, checksClusterName: true}}
	c := &cobra.Command{
		Use:   "reboot [HOSTS...]",
		Short: "Drain and reboot hosts, one after another",
		Long: `Reboots the selected hosts, those whose OS updates or settings need it (--needed), or all hosts (--all).
HOSTS are names of hosts, pools or roles, as for "kubewright exec".

Each host is drained, runs the command from --run, hands over etcd's leadership and the virtual IP, and reboots. It
is uncordoned when it is healthy again, unless you had cordoned it.

etcd hosts go first, then control planes, load balancers and registries, one at a time, and only while enough of the
others are healthy. Workers go last: the first one alone, then 10% at a time. The plan warns if a reboot causes an
outage, as with a single control plane. The rollout settings of the cluster file apply, including their commands.

If a command fails, or a host or its workloads do not come back, no further host is started. After a failure or an
interrupt, run the same command again: it resumes, and reboots no host twice. To give up and uncordon the nodes
instead, use --cancel.

The command from --run runs as root in /bin/sh, without input. It keeps running if the connection is lost, and must
not reboot the host itself.

The workstation itself, and hosts that are the SSH jump host of other hosts, are refused.`,
		Example: "  kubewright node reboot worker07\n  kubewright node reboot worker\n" +
			"  kubewright node reboot --needed\n" +
			"  kubewright node reboot --all --run '\n" +
			"    timeout 5m sh -c \\\n" +
			"      \"until apt-get update --error-on=any; do sleep 10; done\" &&\n" +
			"    apt-get -y -o DPkg::Lock::Timeout=600 \\\n" +
			"      -o DPkg::Options::=--force-confold upgrade'\n" +
			"  kubewright node reboot --cancel",
		RunE: func(c *cobra.Command, args []string) error {
			if err := f.validate(args, c.Flags().Changed("run")); err != nil {
				return err
			}
			in, err := readInput(c, []string{*file}, clusterFileOnly)
			if err != nil {
				return err
			}

			if !f.yes {
				if err := requireInteractive(c, f.output); err != nil {
					return err
				}
			}

			doing := "reboot hosts of"
			action := f.reboot
			if f.cancel {
				doing = "cancel the reboot of"
				action = f.cancelReboot
			}

			session, err := f.open(c, in, doing)
			if err != nil {
				return err
			}
			defer session.Close()

			result, err := action(c, session, args)
			return f.finish(c, session, result+"\n"+session.skippedLine(), err)
		},
	}

	f.addOutput(c, outputShorthand)
	f.addHosts(c)
	f.addLockTimeout(c)
	f.addExclude(c)
	f.addAllowFor(c, condition.Interruption, condition.Regression)
	c.Flags().BoolVar(&f.all, "all", false, "reboot all hosts")
	c.Flags().BoolVar(&f.needed, "needed", false, "reboot the hosts whose OS updates or settings require it")
	c.Flags().BoolVar(&f.cancel, "cancel", false, "give up an unfinished reboot, and uncordon its nodes")
	c.Flags().StringVar(&f.command, "run", "", "shell command to run on each host before its reboot; at most 64 KiB")
	c.Flags().DurationVar(&f.timeout, "timeout", operation.RebootTime,
		"time limit for each of a host's drain, command, boot and return to health; at least 1s")
	c.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	return c
}

// validate checks the combination of flags and names. The argument hasRun reports whether --run was given.
func (f *rebootFlags) validate(names []string, hasRun bool) error {
	alternatives := []bool{len(names) > 0, f.needed, f.all, f.cancel}
	givenCount := lists.Count(alternatives, func(given bool) bool { return given })
	switch {
	case givenCount != 1:
		return cmdline.Usagef("expected exactly one of: HOSTS (hosts, pools or roles), --needed, --all, --cancel")
	case f.cancel && hasRun:
		return cmdline.Usagef("--run cannot be combined with --cancel")
	case hasRun && f.command == "": // probably an unset shell variable
		return cmdline.Usagef("--run: the command is empty")
	case len(f.command) > maxRebootCommand:
		return cmdline.Usagef("--run: the command is longer than 64 KiB; put it into a script on the hosts")
	case f.timeout < time.Second:
		return cmdline.Usagef("--timeout %s: expected at least 1s", f.timeout)
	}
	return nil
}

// reboot reboots the hosts that the arguments, --all or --needed select, after confirmation. It returns the message
// to print if the error is nil.
func (f *rebootFlags) reboot(c *cobra.Command, session *clusterSession, args []string) (string, error) {
	start := time.Now()
	op := operation.Reboot{ID: session.runID, Scope: facts.RebootNamed, Command: f.command,
		Timeout: f.timeout, ExplicitTimeout: c.Flags().Changed("timeout"), Dir: session.apply.Dir,
		File: session.apply.File}
	if f.all {
		op.Scope = facts.RebootAll
	} else if f.needed {
		op.Scope = facts.RebootNeeded
	}

	if op.Scope == facts.RebootNamed {
		selected, unnamed, err := selectHosts(session.cluster.Hosts, args)
		if err != nil {
			return "", err
		}
		op.Hosts = cluster.Names(selected)
		op.Unnamed = unnamed
	}

	session.declareAction(c, history.Reboot, f.describe(c, args))

	// The reboot refuses the hosts that this session depends on: SSH jump hosts and the workstation itself.
	op.Indispensable = operation.IndispensableHosts(c.Context(), session.Session, session.dialer)
	rebooted, err := op.Run(c.Context(), session.Session, f.confirm(c, session, "Reboot these hosts?"))
	if len(rebooted) == 0 {
		return "No host was rebooted, because none needs it.", err
	}
	return fmt.Sprintf("\nThe reboot of %s is complete; this run took %s.%s",
		words.Join(rebooted, maxNames), ui.Seconds(time.Since(start)), session.timingsHint()), err
}

// describe returns the text of a reboot in the history.
func (f *rebootFlags) describe(c *cobra.Command, names []string) string {
	hosts := words.Join(names, maxNames)
	if f.all {
		hosts = "--all"
	} else if f.needed {
		hosts = "--needed"
	}
	if f.command == "" {
		return "node reboot " + hosts
	}
	return "node reboot " + hosts + " --run " + describeCommand(c, f.command)
}

// cancelReboot gives up an unfinished reboot, and returns the message about its success.
func (f *rebootFlags) cancelReboot(c *cobra.Command, session *clusterSession, _ []string) (string, error) {
	session.declareAction(c, history.Reboot, "node reboot --cancel")
	result := "The reboot is canceled."
	confirm := f.confirm(c, session, "Cancel the reboot?")
	err := operation.CancelReboot{Dir: session.apply.Dir}.Run(c.Context(), session.Session, func(p *plan.Plan) error {
		if p.Empty() {
			result = "No reboot is unfinished."
		}
		return confirm(p)
	})
	return result, err
}

// confirm returns the callback that shows a plan and asks the question.
func (f *rebootFlags) confirm(c *cobra.Command, session *clusterSession, question string) func(*plan.Plan) error {
	return func(p *plan.Plan) error {
		if p.Empty() || f.output == "json" { // no plan is printed, so report outages and skipped hosts as notes
			for _, problem := range p.Problems {
				session.event(event.Event{Kind: event.Note, Message: problem.String()})
			}
			return nil
		}
		session.view.Pause()
		defer session.view.Resume()
		const fullDiffs = false
		if err := report.Plan(c.OutOrStdout(), p, fullDiffs); err != nil {
			return err
		}
		if f.yes {
			return nil
		}
		return ask(c, question, engine.ErrDeclined)
	}
}
