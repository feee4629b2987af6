package operation

import (
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
)

// A learner that never starts would keep etcd from accepting any other member.
func TestHostWithoutBundleGetsNoEtcdMember(t *testing.T) {
	s := newScenario(t, alltest.Topologies(t)["running, hosts are added"])
	f := s.input.Hosts["cp4"]
	f.Arch = "arm64"
	s.input.Hosts["cp4"] = f
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, s, trial{})
		if err := w.apply(); err == nil || w.member(facts.MainEtcd, "cp4") >= 0 {
			t.Errorf("apply returned %v, and etcd has the members %v:\n%s", err, w.members[facts.MainEtcd], w.history())
		}
	})
}
