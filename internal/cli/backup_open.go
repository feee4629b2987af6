package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
	"github.com/kubewright/kubewright/internal/operation"
)

func newBackupOpen(deps dependencies) *cobra.Command {
	c := &cobra.Command{
		Use: "open [NAME] [-- COMMAND...]", Short: "Browse a backup with kubectl",
		Long: `Starts a temporary etcd and API server from a backup (default: the newest) on the loopback interface
of a control plane node, and forwards a local port to that API server. It then runs COMMAND, or your shell, with
KUBECONFIG pointing at the backup.

No controllers run, and the live cluster is not affected. When the command exits, the temporary servers stop and any
changes are discarded. The servers have a memory limit that protects the node, and are killed if they need more. To
list many large objects, pass a small --chunk-size to kubectl.

To restore a single object, use "kubewright backup recover".`,
		Example: `  kubewright backup open
  kubewright backup open prod-20261220T130000Z-m1 -- kubectl get deployments -A`,
	}

	f, file := backupFlags(c, deps)
	c.RunE = func(c *cobra.Command, args []string) error {
		command := []string{}
		if at := c.ArgsLenAtDash(); at >= 0 {
			args, command = args[:at], args[at:]
		}
		if len(args) > 1 {
			return cmdline.Usagef("expected at most one backup name; put the command after --")
		}

		if len(command) == 0 {
			shell := cmp.Or(os.Getenv("SHELL"), "/bin/sh")
			command = []string{shell}
		}

		return withBackups(c, f, *file, "backup open", func(session *clusterSession) error {
			return operation.OpenBackup(c.Context(), session.Session, orNewest(args),
				func(name string, kubeconfig []byte) error {
					session.view.Pause()
					defer session.view.Resume()
					return runInBackup(c, name, kubeconfig, command)
				})
		})
	}
	return c
}

// runInBackup runs a command with a temporary kubeconfig, which is removed even if the terminal is closed.
func runInBackup(c *cobra.Command, name string, kubeconfig []byte, command []string) error {
	ctx := c.Context()
	// SIGHUP is caught here and not in Main, because the agent must outlive a hangup. Under nohup it stays ignored.
	if !signal.Ignored(syscall.SIGHUP) {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	return withKubeconfigFile(kubeconfig, func(path string) error {
		fmt.Fprintf(c.ErrOrStderr(), "Opened backup %s; running %s with KUBECONFIG=%s\n", name,
			strings.Join(command, " "), path)
		return runWith(ctx, c, command, "KUBECONFIG="+path)
	})
}

// runWith runs the user's command with an additional environment variable and passes on its exit code.
func runWith(ctx context.Context, c *cobra.Command, command []string, variable string) error {
	p := exec.CommandContext(ctx, command[0], command[1:]...)
	// On cancellation, send SIGHUP first, so that a shell can save its history and stop its jobs before it is killed.
	p.Cancel = func() error { return p.Process.Signal(syscall.SIGHUP) }
	p.WaitDelay = 2 * time.Second
	cmdline.Attach(p, c)
	p.Env = append(os.Environ(), variable)
	err := p.Run()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, exec.ErrNotFound) {
		return cmdline.Usage(err)
	}
	return passExitCode(err)
}
