package component

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Executor returns the control plane that makes API requests on behalf of the cluster: the first one whose API server
// is ready, or else the first reachable one.
func Executor(c *cluster.Cluster, hosts map[string]facts.Host) string {
	first := ""
	for _, h := range c.With(v1alpha1.ControlPlane) {
		f, answered := hosts[h.Name]
		if answered && f.Kubernetes.API {
			return h.Name
		}
		if answered && first == "" {
			first = h.Name
		}
	}
	return first
}
