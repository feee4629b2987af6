package main

import "github.com/kubewright/kubewright/internal/host/command"

// runOnHost runs a command line that is meant for the agent, and reports whether argv was one. A program that was built
// without the agent uploads itself, and then runs on hosts in the agent's place.
func runOnHost(argv []string) (exitCode int, handled bool) {
	if !command.Handles(argv) {
		return 0, false
	}
	return command.Main(argv), true
}
