// Command kubewright installs and maintains Kubernetes clusters on Linux machines over SSH, from one declarative file.
package main

import (
	"os"

	"github.com/kubewright/kubewright/internal/cli"
	"github.com/kubewright/kubewright/internal/component/all"
)

func main() { os.Exit(cli.Main(os.Args[1:], all.Standard)) }
