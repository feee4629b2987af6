package status

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestUnenforcedPolicies(t *testing.T) {
	w := newWorld(t)
	w.probes.targets.Policies = []string{"a/p"}
	w.findsOnly(t, true, "NetworkPolicies, such as a/p, are not enforced")
	w.cluster.Network.Plugin = v1alpha1.NoPlugin
	w.findsOnly(t, true)
}
