// Command kubewright installs and maintains Kubernetes clusters on Linux machines over SSH, from one declarative file.
package main

import (
	"os"

	"github.com/kubewright/kubewright/internal/cli"
	"github.com/kubewright/kubewright/internal/converge"
)

func main() { os.Exit(cli.Main(os.Args[1:], converge.Standard)) }
