package status

import (
	"slices"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// addStaleDataFindings reports etcd members with stale data. It also replaces the remedies of that host's member and
// control plane components, so it must run after their checks.
func (c *checker) addStaleDataFindings() {
	var causes findingList
	for _, e := range c.cluster.EtcdClusters() {
		stale := etcd.StaleFindings(c.cluster, e, c.hosts)
		causes.add(stale...)
		for i, other := range c.list {
			dependent := other.Subject == e.Name || slices.Contains(component.ControlPlanePods(), other.Subject)
			if dependent && slices.ContainsFunc(stale, func(f plan.Finding) bool { return f.Host == other.Host }) {
				c.list[i].Remedy = "Resolve the stale etcd data on this host first"
			}
		}
	}
	c.list = slices.Insert(c.list, 0, causes.list...)
}
