package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// Rollout returns the value of plan.Disruption.Rollout for a step that could break a host's Pods or logins. It is empty
// for a host that has not joined, and while a restore or the replacement of a compromised key is in progress.
func (c Context) Rollout(h v1alpha1.Host) string {
	f := c.Hosts[h.Name]
	joined := f.Kubernetes.Joined ||
		len(f.Kubernetes.Manifests) > 0 ||
		(!c.Cluster.HasKubelet(h) && f.Identity.Cluster != "")
	if !joined || !c.Running || c.IsRestoring() || c.Urgent {
		return ""
	}
	return cluster.GroupOf(h)
}
