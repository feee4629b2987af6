package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
)

// Prerequisites returns what the user must install before nodes can run ordinary Pods: a network plugin or a cloud
// controller. A workload's rollout check reports these prerequisites, unless its Pods tolerate the taints of new nodes.
func Prerequisites(c *cluster.Cluster) kubenode.Prerequisites {
	return kubenode.Prerequisites{Plugin: c.Network.Plugin == v1alpha1.NoPlugin, CloudController: c.CloudProvider != ""}
}
