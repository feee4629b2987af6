package converge

import (
	"fmt"
	"path"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// extraArgs warns of what flags in the cluster file switch off that clusters have for a reason, and refuses paths that
// lead nowhere in a container.
func extraArgs(c *cluster.Cluster) []plan.Finding {
	var problems []plan.Finding
	for _, o := range component.AllOptions(c) {
		for _, said := range staticpod.SwitchedOff(o.Args) {
			problems = append(problems, plan.Finding{Message: o.Field + ".extraArgs." + said,
				Remedy: "Take it out of the cluster file, unless you mean it"})
		}
		for _, f := range staticpod.Files(o.Args) {
			if !path.IsAbs(f.Path) {
				problems = append(problems, plan.Finding{Blocks: true,
					Message: fmt.Sprintf("%s.extraArgs.%s is %q; expected an absolute path on hosts", o.Field, f.Flag,
						f.Path),
					Remedy: "Put the file on hosts by \"files\" in the cluster file, and name its path there"})
			}
		}
	}
	return problems
}
