// Package cli is the command line: one file a command. A command parses its flags, calls what does the work, and shows
// what came of it; it decides nothing itself.
package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/own"
	"github.com/kubewright/kubewright/internal/converge"
	"github.com/kubewright/kubewright/internal/machines"
)

// Exit codes of every command.
const (
	exitFailed = 1   // something could not be done; the message says what, where and why
	exitUsage  = 2   // the command line is wrong; nothing was touched
	exitSignal = 130 // interrupted
)

// exitError carries the exit code of a program run on the user's behalf.
type exitError struct{ code int }

func (e exitError) Error() string { return fmt.Sprintf("exit code %d", e.code) }

// failedError is an error that exits with exitFailed, whatever it is.
type failedError struct{ error }

func (e failedError) Unwrap() error { return e.error }

// usageError is an invalid command line.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// Components are what a cluster is made of, given its software.
type Components func(b *bundle.Bundle) converge.Components

// Main runs the command line and returns the exit code. The first interrupt stops gracefully, a second one at
// once. What clusters are made of is converge.Standard, but for tests.
func Main(args []string, components Components) int {
	if main := own.Main(os.Args[0]); main != nil { // a pulled bundle has this program under other names
		main()
		return 0
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)

	// What is made for machines must be readable in them, whatever this user's mask; and the programs that root needs
	// are there, even behind a plain su.
	syscall.Umask(0o022)
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin"); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		return exitFailed
	}

	root := newRoot(components)
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	if err == nil {
		return 0
	}
	// Somebody else's exit code comes with somebody else's words; what is wrong with a file stands on lines of its own.
	switch {
	case errors.As(err, &exitError{}):
	case errors.As(err, &v1alpha1.InvalidError{}):
		fmt.Fprintln(os.Stderr, err)
	default:
		fmt.Fprintln(os.Stderr, "Error:", err)
	}
	if code := exitCode(err); code != exitFailed || ctx.Err() == nil {
		return code
	}
	return exitSignal
}

// exitCode is the exit code that an error stands for.
func exitCode(err error) int {
	var exit exitError
	switch {
	case errors.As(err, &exit):
		return exit.code
	case errors.As(err, &failedError{}):
		return exitFailed
	case errors.As(err, &usageError{}), errors.As(err, &machines.InvalidError{}), errors.As(err, &build.InvalidError{}),
		errors.As(err, &v1alpha1.InvalidError{}):
		return exitUsage
	}
	return exitFailed
}

func newRoot(components Components) *cobra.Command {
	root := &cobra.Command{
		Use:   "kubewright",
		Short: "Install and maintain highly available Kubernetes clusters",
		Long: `Kubewright installs and maintains highly available Kubernetes clusters on Linux machines over SSH. One file,
cluster.yaml, describes the cluster: "plan" previews every change, and "apply" makes it.

To upgrade, scale or repair a cluster, edit the file if need be and run "apply". To remove it, run "reset --all".

Exit codes:
  0    done
  1    failed; the message says what, where and why
  2    the command line or a file is wrong, and nothing was touched;
       with "plan --detailed-exitcode": there is something to do
  130  interrupted`,
		Example: `  kubewright bundle pull
  kubewright init admin@192.0.2.11 admin@192.0.2.12 admin@192.0.2.13
  kubewright check
  kubewright plan
  kubewright apply
  kubewright kubeconfig --merge`,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          cobra.NoArgs,
	}
	showVersion := root.Flags().Bool("version", false, "print the version")
	root.RunE = func(c *cobra.Command, _ []string) error {
		if *showVersion {
			return newVersion().RunE(c, nil)
		}
		return c.Help()
	}
	root.SetFlagErrorFunc(explainFlags)
	root.AddCommand(newHostRenewal(), newHostRegistry())
	root.AddCommand(newAgent(), newApply(components), newBackup(components), newBundle(), newCheck(components),
		newDoctor(components), newEndpoint(), newEtcd(components), newExplain(), newHostBackup(), newInit(),
		newImport(),
		newJoinCommand(components), newKubeconfig(components), newLogs(components), newMachines(),
		newNetwork(components), newNode(components), newPlan(components), newRecoverConfig(), newReset(components),
		newRestore(components), newRuns(), newSchema(), newSize(), newStatus(components), newSupportBundle(components),
		newValidate(), newAuthorize(), newCertificates(components), newVersion())
	walk(root, addFileFlag)
	walk(root, explainArguments)
	addGroups(root)
	completed(root)
	narrow(root)
	return root
}

// walk visits a command and all below it.
func walk(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, sub := range c.Commands() {
		walk(sub, visit)
	}
}
