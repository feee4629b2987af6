// Package metricsserver plans metrics-server, which serves "kubectl top" and autoscalers. It derives steps from the
// cluster model and the bundle and performs no I/O.
package metricsserver

import (
	_ "embed"
	"fmt"
	"maps"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Step is the name of the step, and owner is the value of the owner label on its objects.
const (
	Step  = "metrics-server"
	owner = "metrics-server"
)

//go:embed metrics-server.yaml
var manifest string

// Steps returns the step that deploys metrics-server, or the findings that block it.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	step := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: Step},
		Order: plan.Order{Needs: []plan.Goal{component.Access, component.NodeImages}}}
	if in.Cluster.Addons.MetricsServer.Disabled {
		step.Resources = in.OnlyObjects(owner, nil) // deletes the objects of an earlier apply
		return []plan.Step{step}, nil
	}

	image, found := in.Bundle.Image("metrics-server")
	if !found {
		return nil, []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("the bundle for Kubernetes %s does not contain the metrics-server image",
				in.Bundle.Kubernetes),
			Remedy: component.Recreate(in.Bundle)}}
	}

	replicas := in.Cluster.Addons.MetricsServer.Replicas
	// These values fill in the manifest's template. A nil value omits its field.
	values := map[string]any{
		"image":       image.Name,
		"replicas":    replicas,
		"unavailable": min(replicas-1, 1), // as upstream: 0 with one replica, otherwise 1
		"surge":       nil,
		"tolerations": tolerations(in.Cluster),
		"hostNetwork": nil,
		"port":        10250,
		"securePort":  "--secure-port=10250",
	}

	if in.Cluster.ControlPlane.Standalone { // API servers that are not on nodes can reach only host-network Pods
		maps.Copy(values, hostNetworkValues(replicas, len(in.Cluster.Nodes())))
	}
	objects, err := kubeapi.ObjectsOf(in.API, owner, manifest, values)
	if err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
	}
	step.Resources = in.OnlyObjects(owner, objects)
	step.Ensures = component.AsProbes(rollouts(in.Cluster, in.API))

	// The Pods cannot start before a manifest or chart has installed the network plugin or cloud controller.
	if component.Provided(in.Cluster).Any() {
		step.Needs = append(step.Needs, component.ProvidersReady)
	}
	return []plan.Step{step}, nil
}

// hostNetworkValues returns the template values for a cluster whose API servers can reach only host-network Pods. The
// port differs from upstream's, which the kubelet already uses on the host. Only one Pod fits on a host, so a rollout
// deletes an old Pod before it creates a new one.
func hostNetworkValues(replicas, nodes int) map[string]any {
	return map[string]any{
		"replicas": min(replicas, nodes), "unavailable": 1, "surge": 0, "hostNetwork": true,
		"port": v1alpha1.MetricsPort, "securePort": fmt.Sprintf("--secure-port=%d", v1alpha1.MetricsPort),
	}
}

// tolerations returns no tolerations, like the upstream manifest, unless the cluster has only control plane nodes.
func tolerations(c *cluster.Cluster) any {
	if len(c.With(v1alpha1.Worker)) > 0 {
		return nil
	}
	return []any{map[string]string{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}}
}
