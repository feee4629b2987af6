package inventory

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Names of the steps that store the cluster file on control planes.
const (
	fileStep    = "cluster file"
	healthyStep = "healthy cluster file"
)

// FileSteps returns steps that store two exact copies of the cluster file on each control plane. The first allows
// recovery if the workstation is lost. The second is written only when the cluster is healthy, so that the user can
// roll back a bad change. The file refers to secrets instead of holding them, but a chart's inline values may hold
// some, so only root can read the copies. If content is empty, there are no steps.
func FileSteps(c *cluster.Cluster, hosts map[string]facts.Host, content []byte) []plan.Step {
	if len(content) == 0 {
		return nil
	}

	var steps []plan.Step
	for _, stored := range []struct {
		step, path string
		phase      plan.Phase
	}{
		{fileStep, files.ClusterFilePath, plan.RecordPhase}, {healthyStep, files.HealthyFilePath, plan.SuccessPhase},
	} {
		file := files.NewFile(stored.path, string(content))
		file.Mode = 0o600
		file.ShowMasked = true
		for _, h := range c.With(v1alpha1.ControlPlane) {
			if _, reachable := hosts[h.Name]; reachable {
				steps = append(steps, plan.Step{
					StepID:    plan.StepID{Host: h.Name, Name: stored.step},
					Phase:     stored.phase,
					Resources: []resource.Resource{file},
					Order: plan.Order{
						Requires: []plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: IdentityStep})}},
				})
			}
		}
	}
	return steps
}
