package status

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// addStaleDataFindings reports etcd members with stale data. Where apply would not replace the member, it also removes
// the advice to run apply from that host's other findings, so it must run after the etcd and API server findings are
// collected.
func (v *statusData) addStaleDataFindings(f *findingList) {
	var causes findingList
	for _, e := range v.cluster.EtcdClusters() {
		stale, stuck := etcd.StaleFindings(v.cluster, e, v.hosts)
		causes.problems(stale)
		for i, other := range f.list {
			explained := strings.Contains(other.Remedy, "kubewright plan") &&
				slices.ContainsFunc(stale, func(cause plan.Finding) bool { return cause.Host == other.Host })
			if explained || slices.Contains(stuck, other.Host) && strings.Contains(other.Remedy, "kubewright apply") {
				f.list[i].Remedy = "Resolve the stale etcd data on this host first"
			}
		}
	}
	f.list = slices.Insert(f.list, 0, causes.list...)
}
