package converge

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Steps by which control planes remember cluster files.
const (
	fileStep    = "cluster file"
	healthyStep = "healthy cluster file"
)

// fileSteps have control planes remember the cluster file, byte by byte, so that it can be had again when the
// workstation that holds it is lost, and once more when all is healthy by it, as the way back from one by which it is
// not. It holds no secrets: passwords stand elsewhere, and it only says where. Without content there are none.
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

// healthyLast takes out of a plan that the cluster file is remembered as a healthy one, as long as there is anything
// else to do: it comes when nothing is left. Hosts that do not answer say nothing against it: of thousands there is
// always one. wayBack says that another file is remembered as healthy.
func healthyLast(p *plan.Plan) (wayBack bool) {
	left := p.Blocked()
	for i := range p.Steps {
		s := &p.Steps[i]
		if s.Name != healthyStep {
			left = left || s.Work() || len(s.Unknown)+len(s.Blocked) > 0
			continue
		}
		wayBack = wayBack || slices.ContainsFunc(s.Changes, func(c plan.ResourceChange) bool {
			return c.Action == plan.Update && slices.ContainsFunc(c.Changes, func(c resource.Change) bool {
				return c.What == "content"
			})
		})
	}
	if left {
		p.Steps = withoutHealthy(p.Steps)
	}
	return wayBack
}

// onlyHealthy says that nothing is left to do but to remember the cluster file as a healthy one.
func onlyHealthy(p *plan.Plan) bool {
	work := func(s plan.StepChange) bool { return s.Work() }
	return slices.ContainsFunc(p.Steps, work) && !slices.ContainsFunc(withoutHealthy(slices.Clone(p.Steps)), work)
}

func withoutHealthy(steps []plan.StepChange) []plan.StepChange {
	return slices.DeleteFunc(steps, func(s plan.StepChange) bool { return s.Name == healthyStep })
}
