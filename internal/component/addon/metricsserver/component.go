package metricsserver

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Component returns the metrics-server component.
func Component() component.Component {
	return component.Component{
		Name:     "metrics-server",
		Steps:    Steps,
		Ports:    ports,
		Images:   component.On(mayRun, "metrics-server"),
		Rollouts: rollouts,
	}
}

// ports returns the port of metrics-server on nodes of a cluster with standalone control plane hosts. API servers
// cannot reach the Pod network there, so metrics-server uses the host network.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if c := in.Cluster; !c.IsNode(h) || !c.ControlPlane.Standalone || c.Addons.MetricsServer.Disabled {
		return nil
	}
	return []component.Port{component.TCP(v1alpha1.MetricsPort, "metrics-server")}
}

// mayRun reports whether metrics-server can be scheduled on h: on workers, or on control plane nodes if the cluster has
// no workers.
func mayRun(c *cluster.Cluster, h v1alpha1.Host) bool {
	return slices.Contains(h.Roles, v1alpha1.Worker) || (c.IsNode(h) && len(c.With(v1alpha1.Worker)) == 0)
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if c.Addons.MetricsServer.Disabled {
		return nil
	}
	return []workload.Rollout{{API: api, Kind: "Deployment", Namespace: "kube-system", Name: "metrics-server",
		After: component.Prerequisites(c)}}
}
