// Command kubewright installs and maintains Kubernetes clusters on Linux machines over SSH, from one declarative file.
package main

import (
	"os"

	"github.com/kubewright/kubewright/cmd/kubewright/embedded"
	"github.com/kubewright/kubewright/internal/cli"
	"github.com/kubewright/kubewright/internal/component/all"
)

func main() {
	if code, handled := runOnHost(os.Args); handled {
		os.Exit(code)
	}
	os.Exit(cli.Main(os.Args[1:], all.Standard, embedded.Agents()))
}
