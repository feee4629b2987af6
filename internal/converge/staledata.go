package converge

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/component/etcd"
)

// addStaleDataFindings reports etcd members with stale data. For hosts on which apply does not replace the member, it
// removes the suggestion to run apply from the findings about etcd and the API server, so it must run after those are
// collected.
func (v *statusData) addStaleDataFindings(f *findingList) {
	var causes findingList
	for _, e := range v.cluster.EtcdClusters() {
		stale, stuck := etcd.StaleFindings(v.cluster, e, v.hosts)
		causes.problems(stale)
		for i, other := range f.list {
			if slices.Contains(stuck, other.Host) && strings.Contains(other.Remedy, applyRepairs) {
				f.list[i].Remedy = "Resolve the stale etcd data on this host first"
			}
		}
	}
	f.list = slices.Insert(f.list, 0, causes.list...)
}
