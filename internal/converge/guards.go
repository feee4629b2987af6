package converge

import (
	"slices"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/plan"
)

// guards say what must not be done with a cluster at all.
func (w Input) guards(c component.Context) []plan.Finding {
	every := c.Every()
	var list []plan.Finding
	for _, e := range c.Cluster.EtcdClusters() {
		if c.Restore == nil || e.Events() {
			list = append(list, etcd.Guard(c.Cluster, e, every)...)
		}
	}
	return slices.Concat(list, etcd.ExternalGuard(c.Cluster, every), w.External.Problems(), etcd.MoveEvents(c),
		etcd.UnreachableEvents(c),
		controlplane.Guard(c.Cluster, c.Hosts), kubelet.Guard(c.Cluster, c.Hosts), extraArgs(c.Cluster), apart(c))
}

// apart is what to know of a new cluster whose control planes have no Node objects.
func apart(c component.Context) []plan.Finding {
	if !c.Cluster.ControlPlane.Standalone || c.Running {
		return nil
	}
	return []plan.Finding{{Careful: true,
		Message: "control planes have no Nodes (controlPlane.standalone), so API servers reach no Pods and Services: " +
			"your admission webhooks and aggregated APIs have to be Pods with " +
			"hostNetwork: true"}}
}
