// Command kubewright-agent is everything that Kubewright runs on hosts. "make build" embeds it in kubewright, which
// uploads it; users never run it.
package main

import (
	"os"

	"github.com/kubewright/kubewright/internal/host/command"
)

func main() { os.Exit(command.Main(os.Args)) }
