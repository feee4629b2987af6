package converge

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Names of the steps that store the cluster file on control planes.
const (
	fileStep    = "cluster file"
	healthyStep = "healthy cluster file"
)

// fileSteps returns steps that store two exact copies of the cluster file on each control plane. The first allows
// recovery if the workstation is lost. The second is written only when the cluster is healthy, so that the user can
// roll back a bad change. The file holds no secrets, only references to them. If content is empty, there are no steps.
func fileSteps(c *cluster.Cluster, hosts map[string]facts.Host, content []byte) []plan.Step {
	if len(content) == 0 {
		return nil
	}
	var steps []plan.Step
	for _, remembered := range []struct{ step, path string }{
		{fileStep, files.ClusterFilePath}, {healthyStep, files.HealthyFilePath},
	} {
		f := files.NewFile(remembered.path, string(content))
		f.Mode, f.ShowMasked = 0o600, true
		for _, h := range c.With(v1alpha1.ControlPlane) {
			if _, ok := hosts[h.Name]; ok {
				steps = append(steps, plan.Step{
					StepID: plan.StepID{Host: h.Name, Name: remembered.step}, Resources: []resource.Resource{f},
					Requires: []plan.Condition{plan.After(plan.StepID{Host: h.Name, Name: identityStep})},
				})
			}
		}
	}
	return steps
}

// deferHealthyFile removes the steps that store the last-known-healthy cluster file from a plan while the plan has any
// other work, so that they run last. Unreachable hosts do not delay them, because among thousands of hosts one is
// always down. canRollBack reports whether a different file is stored as last known healthy.
func deferHealthyFile(p *plan.Plan) (canRollBack bool) {
	left := p.Blocked()
	for i := range p.Steps {
		s := &p.Steps[i]
		if s.Name != healthyStep {
			left = left || s.Work() || len(s.Unknown)+len(s.Blocked) > 0
			continue
		}
		canRollBack = canRollBack || slices.ContainsFunc(s.Changes, func(c plan.ResourceChange) bool {
			return c.Action == plan.Update && slices.ContainsFunc(c.Changes, func(c resource.Change) bool {
				return c.What == "content"
			})
		})
	}
	if left {
		p.Steps = withoutHealthy(p.Steps)
	}
	return canRollBack
}

// onlyHealthyFileLeft reports whether the only remaining work is to store the cluster file as last known healthy.
func onlyHealthyFileLeft(p *plan.Plan) bool {
	work := func(s plan.StepChange) bool { return s.Work() }
	return slices.ContainsFunc(p.Steps, work) && !slices.ContainsFunc(withoutHealthy(slices.Clone(p.Steps)), work)
}

func withoutHealthy(steps []plan.StepChange) []plan.StepChange {
	return slices.DeleteFunc(steps, func(s plan.StepChange) bool { return s.Name == healthyStep })
}
