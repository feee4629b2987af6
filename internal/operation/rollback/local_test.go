package rollback

import (
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestRollbackKeepsLocalCommandsButNotTheLocalPace(t *testing.T) {
	wait, ceph := []string{"wait"}, []string{"ceph"}
	earlier := &v1alpha1.Cluster{Pools: []v1alpha1.Pool{{Name: "storage"}, {Name: "gone"}}}
	KeepLocal(earlier, &v1alpha1.Cluster{
		Rollout: v1alpha1.Rollout{MaxUnavailable: "100%", MaxSkipped: "2", AfterReady: wait},
		Pools:   []v1alpha1.Pool{{Name: "storage", Rollout: v1alpha1.Rollout{BeforeDrain: ceph}}}})
	got := []v1alpha1.Rollout{earlier.Rollout, earlier.Pools[0].Rollout, earlier.Pools[1].Rollout}
	general := v1alpha1.Rollout{MaxSkipped: "2", AfterReady: wait}
	if want := []v1alpha1.Rollout{general, {BeforeDrain: ceph}, general}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
