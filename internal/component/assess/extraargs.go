package assess

import (
	"fmt"
	"path"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// extraArgs rejects flags with relative paths, which do not resolve inside a container.
func extraArgs(c *cluster.Cluster) []plan.Finding {
	var problems []plan.Finding
	for _, options := range component.AllOptions(c) {
		for _, file := range staticpod.Files(options.Args) {
			if !path.IsAbs(file.Path) {
				problems = append(problems, plan.Finding{Severity: plan.Error,
					Message: fmt.Sprintf("%s.extraArgs.%s is %q; expected an absolute path on the hosts", options.Field,
						file.Flag,
						file.Path),
					Remedy: "Copy the file to the hosts with \"files\" in the cluster file, and use its path " +
						"on the hosts"})
			}
		}
	}
	return problems
}
