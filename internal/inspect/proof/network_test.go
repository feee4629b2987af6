package proof

import (
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

func TestAwaitNetworkNeedsAWorkingNewPod(t *testing.T) {
	for name, c := range map[string]struct {
		faults       faults
		want         facts.ProofCheck
		inconclusive bool
	}{
		"healthy":              {},
		"no sandbox":           {faults: faults{start: condition.Starting}, want: facts.CheckStart},
		"no other node":        {faults: faults{deadPorts: []uint16{1, 2}}, want: facts.CheckPeerIPv4},
		"no DNS":               {faults: faults{deadPorts: []uint16{53}}, want: facts.CheckDNS},
		"a policy denies Pods": {faults{start: condition.Denied}, facts.CheckStart, true},
		"a policy may block DNS": {faults{deadPorts: []uint16{53}, policies: []string{"kube-system/deny"}},
			facts.CheckDNS, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(c.faults)
			got := f.command(t, false).tester.AwaitNetwork(t.Context(), []string{"w1"})[0]
			if got.Check != c.want || got.Inconclusive != c.inconclusive || len(f.pods) > 0 {
				t.Errorf("%s: got %+v, and the Pods %v remain", name, got, f.pods)
			}
		})
	}
}
