package all_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// A voting etcd member that is not in the cluster file raises the quorum that a restart must preserve; a learner does
// not.
func TestOutagesCountAllVoters(t *testing.T) {
	for name, c := range map[string]struct {
		extra          []facts.EtcdMember
		others, needed int
	}{
		"three members":   {nil, 2, 2},
		"a foreign voter": {[]facts.EtcdMember{{ID: "f"}}, 3, 3},
		"a learner":       {[]facts.EtcdMember{{ID: "f", Learner: true}}, 2, 2},
	} {
		w := alltest.Topologies(t)["running, nothing changes"].Input(t)
		f := w.Hosts["cp1"]
		f.Kubernetes.Etcd.Members = slices.Concat(f.Kubernetes.Etcd.Members, c.extra)
		w.Hosts["cp1"] = f
		steps, _ := all.Standard(clustertest.Everything())(w)
		got := steps[slices.IndexFunc(steps, func(s plan.Step) bool { return s.String() == "cp2 etcd" })].AllOutages()
		if len(got) != 2 || len(got[0].Others) != c.others || got[0].Needed != c.needed ||
			got[1].Service != "kube-apiserver" || got[1].Needed != 1 {
			t.Errorf("%s: the outages are %+v", name, got)
		}
	}
}
