package metallb

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// The speakers' ports on the host network. They are MetalLB's defaults.
const (
	memberlistPort = 7946
	metricsPort    = 9120
	healthPort     = 17472
)

// Component returns the MetalLB component.
func Component() component.Component {
	a := addons.MetalLB()
	return component.Component{
		Name:     a.Name,
		Steps:    Steps,
		Ports:    ports,
		Images:   component.On(hasSpeaker, a.Images...),
		Rollouts: rollouts,
	}
}

func hasSpeaker(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Addons.LoadBalancer.Enabled() && c.IsNode(h)
}

func ports(in component.Context, h v1alpha1.Host) []component.Port {
	if !hasSpeaker(in.Cluster, h) {
		return nil
	}
	return []component.Port{component.TCP(memberlistPort, "speaker"),
		{Protocol: "udp", Number: memberlistPort, Process: "speaker", Open: true},
		component.LocalTCP(metricsPort, "speaker"), component.LocalTCP(healthPort, "speaker")}
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if !c.Addons.LoadBalancer.Enabled() {
		return nil
	}
	namespace := addons.MetalLB().Namespace
	return []workload.Rollout{
		{API: api, Kind: "Deployment", Namespace: namespace, Name: "controller", After: component.Prerequisites(c)},
		{API: api, Kind: "DaemonSet", Namespace: namespace, Name: "speaker"},
	}
}
