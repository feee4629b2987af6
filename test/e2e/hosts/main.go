// Command hosts is kubewright without Kubernetes: it prepares hosts and stops there. Tests use it on emulated machines,
// where building a cluster would take too long.
package main

import (
	"os"

	"github.com/kubewright/kubewright/internal/cli"
	"github.com/kubewright/kubewright/internal/component/all"
)

func main() { os.Exit(cli.Main(os.Args[1:], all.Hosts)) }
