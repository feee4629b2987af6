package operation

import (
	"testing"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

func TestApplyGivesNoTurnToANodeThatIsNotReady(t *testing.T) {
	c := clustertest.RingCluster(t, "network: {plugin: none}\nrollout: {beforeDrain: [ask]}\n")
	nodes := []kubenode.NodeFound{{Name: "w1"}, {Name: "w2", Ready: true}}
	r, err := Apply{}.Next(engine.Snapshot{Cluster: c, Details: details{nodes: nodes}})
	if err != nil || !r.Pacing["w1"].Down || r.Pacing["w2"].Down {
		t.Errorf("got %+v, %v; want only w1 to be down", r.Pacing, err)
	}
}
