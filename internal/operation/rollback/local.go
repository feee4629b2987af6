package rollback

import (
	"cmp"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// KeepLocal copies the settings that a run needs today into an earlier cluster file: how to log in, how many workers
// to skip, and the rollout commands that the earlier file lacks.
func KeepLocal(earlier, local *v1alpha1.Cluster) {
	hosts := map[string]*v1alpha1.Host{}
	for i := range local.Hosts {
		hosts[local.Hosts[i].Name] = &local.Hosts[i]
	}
	for i := range earlier.Hosts {
		if h := hosts[earlier.Hosts[i].Name]; h != nil {
			earlier.Hosts[i].SSH = h.SSH
		}
	}
	keepRollout(&earlier.Rollout, local.Rollout)
	for i := range earlier.Pools {
		p := &earlier.Pools[i]
		if same, found := lists.Find(local.Pools, func(l v1alpha1.Pool) bool { return l.Name == p.Name }); found {
			keepRollout(&p.Rollout, same.Rollout)
		} else {
			keepRollout(&p.Rollout, local.Rollout)
		}
	}
}

func keepRollout(earlier *v1alpha1.Rollout, local v1alpha1.Rollout) {
	earlier.MaxSkipped = cmp.Or(local.MaxSkipped, earlier.MaxSkipped)
	if len(earlier.BeforeDrain) == 0 {
		earlier.BeforeDrain = local.BeforeDrain
	}
	if len(earlier.AfterReady) == 0 {
		earlier.AfterReady = local.AfterReady
	}
}
