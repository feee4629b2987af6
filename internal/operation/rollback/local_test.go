package rollback

import (
	"reflect"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestRollbackUsesTheLocalRolloutSettings(t *testing.T) {
	stored := v1alpha1.Rollout{CanaryPause: "1h", BeforeDrain: []string{"stored"}, AfterReady: []string{"stored"}}
	general := v1alpha1.Rollout{MaxUnavailable: "100%", MaxSkipped: "2", AfterReady: []string{"wait"}}
	storage := v1alpha1.Rollout{BeforeDrain: []string{"ceph"}}
	renamed := v1alpha1.Rollout{DrainTimeout: "2h"}
	earlier := &v1alpha1.Cluster{Rollout: stored, Hosts: []v1alpha1.Host{{Name: "w1", Pool: "old"}},
		Pools: []v1alpha1.Pool{{Name: "storage", Rollout: stored}, {Name: "gone", Rollout: stored},
			{Name: "old", Rollout: stored}}}

	KeepLocal(earlier, &v1alpha1.Cluster{Rollout: general, Hosts: []v1alpha1.Host{{Name: "w1", Pool: "new"}},
		Pools: []v1alpha1.Pool{{Name: "storage", Rollout: storage}, {Name: "new", Rollout: renamed}}})

	got := []v1alpha1.Rollout{earlier.Rollout}
	for _, pool := range earlier.Pools {
		got = append(got, pool.Rollout)
	}
	if want := []v1alpha1.Rollout{general, storage, general, renamed}; !reflect.DeepEqual(got, want) {
		t.Errorf("the cluster and the pools storage, gone and old have %+v, want %+v", got, want)
	}
}
