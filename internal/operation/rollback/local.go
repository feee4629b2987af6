package rollback

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// KeepLocal replaces the settings of an earlier cluster file that control the run itself with those of the local file:
// ssh, rollout and deletionProtection. The protection can only be turned on.
func KeepLocal(earlier, local *v1alpha1.Cluster) {
	hosts := map[string]v1alpha1.Host{}
	for _, h := range local.Hosts {
		hosts[h.Name] = h
	}
	// renamed holds, for each earlier pool, the rollout settings that one of its hosts has now.
	renamed := map[string]v1alpha1.Rollout{}
	for i, h := range earlier.Hosts {
		if now, found := hosts[h.Name]; found {
			earlier.Hosts[i].SSH = now.SSH
			renamed[h.Pool] = local.RolloutOf(now)
		}
	}

	earlier.Rollout = local.Rollout
	for i := range earlier.Pools {
		pool := &earlier.Pools[i]
		pool.Rollout = local.Rollout
		if same, found := lists.Find(local.Pools, func(p v1alpha1.Pool) bool { return p.Name == pool.Name }); found {
			pool.Rollout = same.Rollout
		} else if rollout, found := renamed[pool.Name]; found {
			pool.Rollout = rollout
		}
	}

	earlier.DeletionProtection = nil
	if isProtected(local) {
		earlier.DeletionProtection = local.DeletionProtection
	}
}

func isProtected(c *v1alpha1.Cluster) bool {
	return c.DeletionProtection != nil && *c.DeletionProtection
}
