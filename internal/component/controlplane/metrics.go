package controlplane

import (
	"github.com/kubewright/kubewright/internal/cluster"
)

// metricsFlags returns the flags that make the scheduler and the controller manager serve metrics on loopback without a
// token, as etcd and kube-proxy do. Neither the metrics proxy nor Prometheus then needs cluster credentials. The other
// paths in the list are the flag's default.
func metricsFlags(c *cluster.Cluster) map[string]string {
	if !c.Monitoring.Wanted() {
		return nil
	}
	return map[string]string{"authorization-always-allow-paths": "/healthz,/readyz,/livez,/metrics"}
}
