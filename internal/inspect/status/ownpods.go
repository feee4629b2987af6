package status

import (
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/ownpods"
)

// ownPodsReports returns, by node, the report on Kubewright's Pods that run there but do not work.
func (v *statusData) ownPodsReports() map[string][]resource.Report {
	workloads := v.all.Workloads(v.cluster)
	reports := map[string][]resource.Report{}
	for _, node := range v.probedNodes() {
		report := ownpods.Report{Workloads: workloads, Node: node}
		if v.apiHost != "" {
			report.API.Servers = v.cluster.APIServers(node)
		}
		reports[node] = []resource.Report{report}
	}
	return reports
}

// addOwnPodFindings reports the Pods of add-ons that are ready but do not work.
func (c *checker) addOwnPodFindings() {
	for _, h := range c.cluster.Nodes() {
		found, queried := c.ownPods[h.Name]
		var faults []condition.Condition
		if why := found.Get(ownpods.Report{}, &faults); queried && why != "" {
			c.warn(condition.NotChecked, h.Name, "could not check the Pods of add-ons: "+why, retryRemedy)
		}
		for _, fault := range faults {
			c.failWith(h.Name, fault, `Run "kubewright apply" to restart it`)
		}
	}
}
