// Command kubewright installs and maintains Kubernetes clusters on Linux machines over SSH, from one declarative file.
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
	os.Exit(cli.Main(os.Args[1:], all.Standard, embedded.Agents()))
}
