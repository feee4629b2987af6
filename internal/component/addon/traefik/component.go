package traefik

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Component returns the Traefik component.
func Component() component.Component {
	a := addons.Traefik()
	return component.Component{
		Name:     a.Name,
		Steps:    Steps,
		Ports:    ports,
		Images:   component.On(runsOn, a.Images...),
		Rollouts: rollouts,
	}
}

func runsOn(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Addons.Ingress.Enabled && addons.RunsOn(c, h)
}

// ports returns Traefik's host ports. They must be free although Traefik does not listen on the host, because their
// traffic is redirected to its Pod. With a pool, only IPVS needs firewall rules: it receives a Service's traffic on the
// host, whereas the other proxy modes forward it.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	switch c := in.Cluster; {
	case !runsOn(c, h):
		return nil
	case !c.Addons.LoadBalancer.Enabled():
		return []component.Port{component.TCP(80, "traefik"), component.TCP(443, "traefik")}
	case c.KubeProxy.Mode == v1alpha1.IPVS:
		return []component.Port{component.TCP(80, ""), component.TCP(443, "")}
	}
	return nil
}

// rollouts returns Traefik's workload for readiness checks: a Deployment behind a LoadBalancer Service if the cluster
// has an address pool, and otherwise a DaemonSet. It returns nil if the add-on is disabled.
func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if !c.Addons.Ingress.Enabled {
		return nil
	}

	r := workload.Rollout{API: api, Namespace: addons.Traefik().Namespace, Name: "traefik",
		After: component.Prerequisites(c)}
	if c.Addons.LoadBalancer.Enabled() {
		r.Kind = "Deployment"
		r.Spread = true
		r.Service = poolService
	} else {
		r.Kind = "DaemonSet"
		r.SkipsNodes = true
	}
	return []workload.Rollout{r}
}
