package approver

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Component returns the component that approves kubelet serving certificates.
func Component() component.Component {
	return component.Component{
		Name:     "certificate approver",
		Steps:    Steps,
		Images:   component.OnNodes("kubewright-approver"),
		Rollouts: rollouts,
	}
}

func rollouts(_ *cluster.Cluster, api kubeapi.API) []kubeapi.Rollout {
	return []kubeapi.Rollout{{API: api, Kind: "Deployment", Namespace: "kube-system", Name: "kubewright-approver"}}
}
