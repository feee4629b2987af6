package cluster

import (
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// GroupOf returns a host's primary disruption group. The workers of each pool have their own. Hosts with other roles
// stay in the group of their role, so that no pool can loosen a quorum rule.
func GroupOf(h v1alpha1.Host) string {
	group := RoleGroupOf(h)
	if group == Workers && h.Pool != "" {
		return Workers + " of pool " + h.Pool
	}
	return group
}

// DrainTimeout returns rollout.drainTimeout for a host, or 0 if it is not set. The zero Host gives the cluster's value.
func (c *Cluster) DrainTimeout(h v1alpha1.Host) time.Duration {
	timeout, _ := time.ParseDuration(c.RolloutOf(h).DrainTimeout) // validated, or empty
	return timeout
}
