package rollback

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// KeepLocal replaces the settings of an earlier cluster file that control the run itself with those of the local file:
// ssh, rollout and deletionProtection. The protection can only be turned on.
func KeepLocal(earlier, local *v1alpha1.Cluster) {
	localHosts := map[string]v1alpha1.Host{}
	for _, h := range local.Hosts {
		localHosts[h.Name] = h
	}
	// A pool that the local file lacks may have been renamed, so it takes the settings that one of its hosts has now.
	rolloutByFormerPool := map[string]v1alpha1.Rollout{}
	for i, h := range earlier.Hosts {
		if localHost, found := localHosts[h.Name]; found {
			earlier.Hosts[i].SSH = localHost.SSH
			rolloutByFormerPool[h.Pool] = local.RolloutOf(localHost)
		}
	}

	earlier.Rollout = local.Rollout
	for i := range earlier.Pools {
		pool := &earlier.Pools[i]
		pool.Rollout = local.Rollout
		sameName := func(p v1alpha1.Pool) bool { return p.Name == pool.Name }
		if localPool, found := lists.Find(local.Pools, sameName); found {
			pool.Rollout = localPool.Rollout
		} else if rollout, found := rolloutByFormerPool[pool.Name]; found {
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
