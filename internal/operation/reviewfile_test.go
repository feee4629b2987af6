package operation

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestLossAndExposureBlockAnApplyButNoRollback(t *testing.T) {
	for reason, host := range map[condition.Reason]facts.Host{
		condition.DockerDataLoss:   {Docker: facts.Docker{Bundled: true, UserVolumes: []string{"pages"}}},
		condition.PodNetworkPublic: {NoNftables: true, Addresses: []netip.Addr{netip.MustParseAddr("203.0.113.1")}},
	} {
		v := engine.Snapshot{Cluster: clustertest.Addressed(t, ""), Hosts: map[string]facts.Host{"cp1": host}}
		refuses := func(f plan.Finding) bool { return f.Blocks() && f.Reason == reason }
		for _, rollingBack := range []bool{false, true} {
			got := Apply{RollingBack: rollingBack}.reviewFile(v)
			if slices.ContainsFunc(got, refuses) == rollingBack {
				t.Errorf("%s with RollingBack %t: got %+v", reason, rollingBack, got)
			}
		}
	}
}
