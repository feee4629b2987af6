// Package kubeproxy plans kube-proxy, deployed as kubeadm deploys it. It derives steps from the cluster model, the
// bundle and host facts, and performs no I/O.
package kubeproxy

import (
	_ "embed"
	"fmt"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Step is the name of the step, and owner is the value of the owner label on its objects.
const (
	Step  = "kube-proxy"
	owner = "kube-proxy"
)

//go:embed kube-proxy.yaml
var manifest string

// Steps returns the step that deploys kube-proxy, and the findings that block it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	step := plan.Step{
		StepID: plan.StepID{Host: in.Executor, Name: Step},
		Order: plan.Order{Needs: []plan.Goal{component.Access, component.NodeImages, component.Upgraded},
			Provides: []plan.Goal{component.Networked}},
	}
	if in.Cluster.KubeProxy.Disabled {
		step.Resources = in.OnlyObjects(owner, nil) // removes a kube-proxy that was deployed earlier
		return []plan.Step{step}, nil
	}

	problems := checkKernels(in)
	image, found := in.Bundle.Image("kube-proxy")
	if !found {
		return nil, append(problems,
			plan.Finding{Severity: plan.Error,
				Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the kube-proxy image",
					in.Bundle.Kubernetes),
				Remedy: component.Recreate(in.Bundle)})
	}

	configuration, err := configuration(in)
	if err != nil {
		return nil, append(problems, plan.Finding{Severity: plan.Error, Message: err.Error(),
			Remedy: "Correct kubeProxy.config in the cluster file"})
	}

	problems = append(problems, checkNodePorts(in, configuration)...)
	kubeconfig := kubeconfig(in.Cluster)
	objects, err := kubeapi.ObjectsOf(in.API, owner, manifest, map[string]any{
		"configuration": configuration,
		"kubeconfig":    kubeconfig,
		"digest":        resource.DigestOf([]byte(configuration + kubeconfig)), // a change replaces the Pods
		"image":         image.Name,
	})
	if err != nil {
		return nil, append(problems, plan.Finding{Severity: plan.Error, Message: err.Error()})
	}
	step.Resources = in.OnlyObjects(owner, objects)
	step.Ensures = component.AsProbes(rollouts(in.Cluster, in.API))
	return []plan.Step{step}, problems
}
