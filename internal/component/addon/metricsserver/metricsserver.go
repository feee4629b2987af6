// Package metricsserver is what "kubectl top" and autoscalers ask. It decides by the model and the bundle, and does
// nothing itself.
package metricsserver

import (
	_ "embed"
	"fmt"
	"maps"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Step is the name of the step, owner labels its objects.
const (
	Step  = "metrics-server"
	owner = "metrics-server"
)

//go:embed metrics-server.yaml
var manifest string

// Steps are one step, and what blocks it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	step := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: Step}, Needs: []plan.Goal{component.Access,
		component.NodeImages}}
	if in.Cluster.Addons.MetricsServer.Disabled {
		step.Resources = kubeapi.OnlyObjects(in.API, owner, nil)
		return []plan.Step{step}, nil
	}
	image, found := in.Bundle.Image("metrics-server")
	if !found {
		return nil, []plan.Finding{{Blocks: true,
			Message: fmt.Sprintf("the bundle of Kubernetes %s has no image metrics-server", in.Bundle.Kubernetes),
			Remedy:  "Build it again with \"kubewright bundle build\""}}
	}
	replicas := in.Cluster.Addons.MetricsServer.Replicas
	values := map[string]any{
		"image":       image.Name,
		"replicas":    replicas,
		"unavailable": min(replicas-1, 1), // upstream: 0 of one, 1 of more
		"surge":       nil,
		"tolerations": tolerations(in.Cluster),
		"hostNetwork": nil,
		"port":        10250,
		"securePort":  "--secure-port=10250",
	}
	if in.Cluster.ControlPlane.Standalone {
		maps.Copy(values, onHosts(replicas, len(in.Cluster.Nodes())))
	}
	objects, err := kubeapi.ObjectsOf(in.API, owner, manifest, values)
	if err != nil {
		return nil, []plan.Finding{{Blocks: true, Message: err.Error()}}
	}
	step.Resources = kubeapi.OnlyObjects(in.API, owner, objects)
	step.Ensures = component.AsProbes(rollouts(in.Cluster, in.API))
	return []plan.Step{step}, nil
}

// onHosts are values where API servers reach no Pods but those that have the network of their host. The kubelet has
// upstream's port there. Only one of them fits on a host, so an old one goes before a new one comes.
func onHosts(replicas, nodes int) map[string]any {
	return map[string]any{
		"replicas": min(replicas, nodes), "unavailable": 1, "surge": 0, "hostNetwork": true,
		"port": v1alpha1.MetricsPort, "securePort": fmt.Sprintf("--secure-port=%d", v1alpha1.MetricsPort),
	}
}

// tolerations are upstream's, none, unless there is no other node than control planes.
func tolerations(c *cluster.Cluster) any {
	if len(c.With(v1alpha1.Worker)) > 0 {
		return nil
	}
	return []any{map[string]string{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}}
}
