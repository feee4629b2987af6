package status

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestEventsEtcdWarnsBeforeItIsFull(t *testing.T) {
	v := statusData{cluster: clustertest.RingCluster(t, ""), hosts: map[string]facts.Host{"cp1": {}}}
	for size, want := range map[int64]int{80: 0, 81: 1} {
		f := checker{statusData: &v}
		f.addEventsEtcdFindings(EtcdStatus{Quorum: Healthy,
			Members: []MemberStatus{{Host: "cp1", Result: Result{State: Healthy}, Size: size, Quota: 100}}})
		if got := f.withSeverity(plan.Warning); len(got) != want || len(f.list) != want {
			t.Errorf("at %d%% of the quota: %+v; want %d warnings", size, f.list, want)
		}
	}
}
