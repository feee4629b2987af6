// Package command is the command line of everything that Kubewright runs on hosts: the agent, the systemd services, and
// the helper programs in pulled bundles. Unit files that earlier releases wrote contain these arguments, so they must
// not change.
package command

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

// The exit codes, which are the same as on the workstation.
const (
	exitFailed = 1
	exitUsage  = 2
	exitSignal = 130
)

// command is a command that a unit file or the agent's client runs.
type command struct {
	name     []string // the leading arguments that select the command
	operands []string // the names of the remaining arguments
	run      func(ctx context.Context, operands []string) error
}

func commands() []command {
	return []command{
		{[]string{"agent"}, []string{"TOKEN"}, serveAgent},
		{[]string{"host-backup", "copy"}, nil, copyBackup},
		{[]string{"host-backup", "take"}, nil, takeBackup},
		{[]string{"host-backup", "test"}, nil, testBackup},
		{[]string{"host-metrics", "serve"}, []string{"ADDRESS", "SUBJECTS"}, serveMetrics},
		{[]string{"host-registry", "collect"}, []string{"SETTINGS"}, collectRegistryGarbage},
		{[]string{"host-registry", "serve"}, []string{"SETTINGS"}, serveRegistry},
		{[]string{"host-renewal", "run"}, nil, renewCertificates},
		{[]string{"host-renewal", "sign"}, nil, signCertificate},
		{[]string{"host-vxlan", "follow"}, []string{"NFT"}, followVXLANPeers},
	}
}

// Handles reports whether a command line, such as os.Args, is meant for Main.
func Handles(argv []string) bool {
	return helperProgram(argv[0]) != nil || len(group(commands(), argv[1:])) > 0
}

// Main runs a command line, such as os.Args, and returns the exit code. The first interrupt stops the command
// gracefully, and a second one stops it immediately.
func Main(argv []string) int {
	// Bundles from "bundle pull" install this binary under the names of Kubewright's helper programs.
	if main := helperProgram(argv[0]); main != nil {
		main()
		return 0
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)

	// The upload runs under umask 077, and the PATH of an SSH session may lack the sbin directories.
	syscall.Umask(0o022)
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin"); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		return exitFailed
	}
	return dispatch(ctx, commands(), argv[1:], os.Stdout, os.Stderr)
}

// dispatch runs the command that args select, and returns the exit code.
func dispatch(ctx context.Context, all []command, args []string, stdout, stderr io.Writer) int {
	candidates := group(all, args)
	if len(candidates) == 0 {
		fmt.Fprintln(stderr, `Error: this program runs only on hosts; use "kubewright" to manage a cluster`)
		printUsage(stderr, all)
		return exitUsage
	}
	i := slices.IndexFunc(candidates, func(c command) bool {
		return len(args) >= len(c.name) && slices.Equal(args[:len(c.name)], c.name)
	})
	lacksSubcommand := i < 0 && len(args) == 1
	if lacksSubcommand || slices.Contains(args, "--help") || slices.Contains(args, "-h") {
		printUsage(stdout, candidates)
		return 0
	}
	if i < 0 {
		fmt.Fprintf(stderr, "Error: unknown command %q\n", strings.Join(args, " "))
		printUsage(stderr, candidates)
		return exitUsage
	}

	c := candidates[i]
	operands := args[len(c.name):]
	isFlag := func(arg string) bool { return strings.HasPrefix(arg, "-") }
	if len(operands) != len(c.operands) || slices.ContainsFunc(operands, isFlag) {
		fmt.Fprintf(stderr, "Error: invalid arguments %q\n", operands)
		printUsage(stderr, []command{c})
		return exitUsage
	}

	err := c.run(ctx, operands)
	if err == nil {
		return 0
	}
	fmt.Fprintln(stderr, "Error:", err)
	if ctx.Err() != nil {
		return exitSignal
	}
	return exitFailed
}

// group returns the commands whose name starts with the first argument.
func group(all []command, args []string) []command {
	return slices.DeleteFunc(slices.Clone(all), func(c command) bool { return len(args) == 0 || c.name[0] != args[0] })
}

func printUsage(w io.Writer, list []command) {
	for _, c := range list {
		fmt.Fprintln(w, "Usage: kubewright-agent", strings.Join(slices.Concat(c.name, c.operands), " "))
	}
}
