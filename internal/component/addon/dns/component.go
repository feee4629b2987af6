package dns

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Component returns the CoreDNS component.
func Component() component.Component {
	return component.Component{
		Name:     "CoreDNS",
		Steps:    Steps,
		Images:   component.OnNodes("coredns"),
		Rollouts: rollouts,
	}
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if c.Addons.CoreDNS.Disabled {
		return nil
	}
	return []workload.Rollout{{API: api, Kind: "Deployment", Namespace: "kube-system", Name: "coredns",
		After: component.Prerequisites(c)}}
}
