package approver

import (
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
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

func rollouts(_ *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	return []workload.Rollout{{API: api, Kind: "Deployment", Namespace: "kube-system", Name: "kubewright-approver"}}
}
