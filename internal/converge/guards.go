package converge

import (
	"slices"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// guards returns findings about changes that are unsafe or unsupported for the cluster.
func guards(c component.Context, external etcd.External) []plan.Finding {
	every := c.AllFacts()
	var list []plan.Finding
	for _, e := range c.Cluster.EtcdClusters() {
		if c.Restore == nil || e.Events() {
			list = append(list, etcd.Guard(c.Cluster, e, every)...)
		}
	}
	return slices.Concat(list, etcd.ExternalGuard(c.Cluster, every), external.Problems(), etcd.MoveEvents(c),
		etcd.UnreachableEvents(c),
		controlplane.Guard(c.Cluster, c.Hosts), kubelet.Guard(c.Cluster, c.Hosts), extraArgs(c.Cluster),
		standaloneWarning(c))
}

// standaloneWarning warns about the limits of a new cluster whose control planes have no Node objects.
func standaloneWarning(c component.Context) []plan.Finding {
	if !c.Cluster.ControlPlane.Standalone || c.Running {
		return nil
	}
	return []plan.Finding{{Careful: true,
		Message: "control planes have no Node objects (controlPlane.standalone), so API servers cannot reach Pods " +
			"or Services: admission webhooks and aggregated APIs must run in Pods with hostNetwork: true"}}
}
