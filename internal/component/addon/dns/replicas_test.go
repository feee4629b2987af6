package dns

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestReplicas(t *testing.T) {
	for _, c := range []struct{ minimum, nodesPerReplica, nodes, want int }{
		{2, 0, 5000, 2},
		{1, 16, 1, 1},
		{2, 16, 3, 2},
		{2, 16, 32, 2},
		{2, 16, 33, 3},
		{5, 16, 33, 5},
		{2, 16, 5000, 100},
	} {
		settings := v1alpha1.CoreDNS{Replicas: c.minimum, NodesPerReplica: c.nodesPerReplica}
		if got := replicas(settings, c.nodes); got != c.want {
			t.Errorf("replicas(%+v, %d) = %d; want %d", settings, c.nodes, got, c.want)
		}
	}
}
