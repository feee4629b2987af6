package controlplane

import (
	"github.com/kubewright/kubewright/internal/cluster"
)

// metricsFlags have the scheduler and the controller manager serve metrics on loopback without a token, as etcd and
// kube-proxy do. So neither the metrics proxy nor Prometheus needs credentials of the cluster. The other paths are
// their default.
func metricsFlags(c *cluster.Cluster) map[string]string {
	if !c.Monitoring.Wanted() {
		return nil
	}
	return map[string]string{"authorization-always-allow-paths": "/healthz,/readyz,/livez,/metrics"}
}
