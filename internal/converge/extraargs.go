package converge

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// switchedOff warns of what flags in the cluster file switch off that clusters have for a reason.
func switchedOff(c *cluster.Cluster) []plan.Finding {
	var problems []plan.Finding
	for _, p := range []struct {
		field string
		args  map[string]string
	}{
		{"apiServer", c.Cluster.APIServer.ExtraArgs}, {"controllerManager", c.ControllerManager.ExtraArgs}, {"etcd",
			c.Etcd.ExtraArgs},
	} {
		for _, said := range staticpod.SwitchedOff(p.args) {
			problems = append(problems, plan.Finding{Message: p.field + ".extraArgs." + said,
				Remedy: "Take it out of the cluster file, unless you mean it"})
		}
	}
	return problems
}
