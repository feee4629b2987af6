// Package cli implements the kubewright command line, with one file for each command. A command parses its flags, calls
// the package that does the work, and passes the result to package report. Decisions about the cluster belong in the
// packages that it calls.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/cli/cmdline"
	machinescli "github.com/kubewright/kubewright/internal/cli/machines"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/internal/ui"
)

// Exit codes of every command.
const (
	exitFailed = 1   // The operation failed; the message gives the cause.
	exitUsage  = 2   // The command line or cluster file is invalid; nothing was changed.
	exitSignal = 130 // The command was interrupted by a signal.
)

// failedError makes the program exit with exitFailed, regardless of the error that it wraps.
type failedError struct{ error }

func (e failedError) Unwrap() error { return e.error }

// Components returns the components of a cluster that is installed from the given bundle.
type Components func(b *bundle.Bundle) all.Components

// Main runs the command line and returns the exit code. The first interrupt stops the command gracefully, and a second
// one stops it immediately. The components argument is all.Standard, except in tests. The agents argument holds the
// packed agents to run on hosts; if it has none, the running program is uploaded instead.
func Main(args []string, components Components, agents fs.FS) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // restores the default handling, so that a second signal ends the process

	// Files created for local test machines must be readable inside them, whatever the user's umask. The sbin
	// directories are added because plain su leaves them out of PATH.
	syscall.Umask(0o022)
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin"); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		return exitFailed
	}

	root := newRoot(dependencies{components: components, goos: runtime.GOOS, agents: agent.EmbeddedBinaries(agents),
		endsOfLife: build.EndsOfLife})
	root.SetArgs(args)
	err := runFiltered(ctx, root)
	if err == nil {
		return 0
	}

	printError(os.Stderr, err)
	code := exitCode(err)
	if code == exitFailed && ctx.Err() != nil { // a failure after a signal counts as an interruption
		return exitSignal
	}
	return code
}

// printError prints the error with which a command ended.
func printError(w io.Writer, err error) {
	message := err.Error()
	switch {
	case errors.As(err, &cmdline.ExitError{}): // the command has already reported the cause
	case errors.As(err, &v1alpha1.InvalidError{}): // cluster file errors are printed one per line, without a prefix
		fmt.Fprintln(w, message)
	default:
		fmt.Fprintln(w, ui.Fit(w, "Error: "+message))
	}
}

// exitCode returns the exit code for an error.
func exitCode(err error) int {
	var exit cmdline.ExitError
	switch {
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &failedError{}):
		return exitFailed
	case errors.As(err, &cmdline.UsageError{}), errors.As(err, &machines.InvalidError{}),
		errors.As(err, &build.InvalidError{}), errors.As(err, &v1alpha1.InvalidError{}):
		return exitUsage
	}
	return exitFailed
}

// newRoot returns the kubewright command with all subcommands, and adds the flags, help and completion that they share.
func newRoot(deps dependencies) *cobra.Command {
	root := &cobra.Command{
		Use:   "kubewright",
		Short: "Install and maintain highly available Kubernetes clusters",
		Long: `Kubewright installs and maintains highly available Kubernetes clusters on Linux machines over SSH.
One file, cluster.yaml, describes the cluster. "plan" previews the changes, and "apply" makes them.

To upgrade or scale a cluster, edit the file and run "apply". To repair a cluster, run "apply" again. To remove it,
run "reset --all".

Exit codes:
  0    success
  1    failure; the message gives the cause
  2    invalid command line or file; nothing was changed
       (with "plan --detailed-exitcode": changes are pending)
  130  interrupted`,
		Example: `  kubewright init admin@192.0.2.11 admin@192.0.2.12 admin@192.0.2.13
  kubewright bundle pull --file cluster.yaml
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
	root.AddCommand(newApply(deps), newBackup(deps), newBundle(deps), newCheck(deps),
		newDashboard(deps), newDoctor(deps), newEndpoint(), newEtcd(deps), newExplain(), newInit(deps), newImport(deps),
		newJoinCommand(deps), newKubeconfig(deps), newLogs(deps), machinescli.NewCommand(),
		newHistory(deps), newRollback(deps),
		newNetwork(deps), newNode(deps), newPlan(deps), newRecoverConfig(deps), newReset(deps),
		newRestore(deps), newRuns(), newSchema(), newSize(), newStatus(deps), newSupportBundle(deps),
		newAdopt(deps), newAccess(deps),
		newValidate(), newAuthorize(), newCertificates(deps), newExec(deps), newKubectl(deps), newVersion())
	walk(root, addFileFlag)
	walk(root, explainArguments)
	walk(root, rejectRepeatedFile)
	walk(root, rejectFormatAsFile)
	walk(root, protectNamedFiles)
	walk(root, reserveDetailedExitCode)
	walk(root, acceptDays)

	if deps.goos != "" && deps.goos != "linux" {
		rejectLinuxCommands(root, deps.goos)
	}
	addGroups(root)
	addCompletions(root)
	customizeHelp(root)
	return root
}

// walk calls visit for a command and all of its subcommands, recursively.
func walk(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, sub := range c.Commands() {
		walk(sub, visit)
	}
}
