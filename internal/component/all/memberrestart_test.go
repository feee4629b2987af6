package all_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// In a patch upgrade, the kubelet's new program is installed first, so an early restart would start it untested.
func TestOnlyAMinorUpgradeRestartsTheKubeletForAHealthyMember(t *testing.T) {
	for name, topology := range alltest.Topologies(t) {
		steps, _ := all.Standard(clustertest.Everything())(topology.Input(t))
		var got []string
		for _, s := range steps {
			for _, probe := range s.Ensures {
				if runs, ok := probe.(staticpod.Runs); ok && runs.BlocksAPIServer && runs.KubeletInputs != nil {
					got = append(got, s.StepID.String())
				}
			}
		}

		var want []string
		if name == "running, upgrade to another minor 2" {
			want = []string{"cp1 etcd", "cp2 etcd", "cp3 etcd"}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the steps %q restart the kubelet early; want %q", name, got, want)
		}
	}
}
