// Command hosts is kubewright without Kubernetes: it prepares hosts and stops there. Tests use it on emulated machines,
// where building a cluster would take too long.
package main

import (
	"os"

	"github.com/kubewright/kubewright/cmd/kubewright/embedded"
	"github.com/kubewright/kubewright/internal/cli"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/host/command"
)

func main() {
	// A program that was built without the agent uploads itself, and then runs on hosts in the agent's place.
	if command.Handles(os.Args) {
		os.Exit(command.Main(os.Args))
	}
	os.Exit(cli.Main(os.Args[1:], all.Hosts, embedded.Agents()))
}
