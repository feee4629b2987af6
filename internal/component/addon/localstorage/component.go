package localstorage

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Component returns the local storage component.
func Component() component.Component {
	a := addons.LocalStorage()
	return component.Component{
		Name:     a.Name,
		Steps:    Steps,
		Images:   component.On(needsImages, a.Images...),
		Rollouts: rollouts,
	}
}

// needsImages is true for every node, because a helper Pod runs on the node of each volume.
func needsImages(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Addons.LocalStorage.Enabled && c.IsNode(h)
}

func rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	if !c.Addons.LocalStorage.Enabled {
		return nil
	}
	return []workload.Rollout{{API: api, Kind: "Deployment", Namespace: addons.LocalStorage().Namespace,
		Name: "local-path-provisioner", After: component.Prerequisites(c)}}
}
