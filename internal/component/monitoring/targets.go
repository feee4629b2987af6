package monitoring

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
)

// source is a component that serves metrics on loopback.
type source struct {
	job, host string
	port      int
	tls       bool
}

func (s source) path() string { return "/metrics/" + s.job }

// sources returns the metrics sources on a host.
func sources(c *cluster.Cluster, h v1alpha1.Host) (list []source) {
	const loopback = "127.0.0.1"
	if c.HasAnyMember(h) { // fast path for most hosts, which avoids a scan of all other hosts
		for _, e := range c.EtcdClusters() {
			if e.HasHost(h.Name) {
				list = append(list, source{e.Name, cluster.LoopbackOf(h), e.MetricsPort, false})
			}
		}
	}

	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		list = append(list, source{"kube-controller-manager", loopback, 10257, true},
			source{"kube-scheduler", loopback, 10259, true})
	}
	if c.IsNode(h) && !c.KubeProxy.Disabled {
		list = append(list, source{"kube-proxy", component.KubeProxyLoopback(c), 10249, false})
	}
	if c.IsNode(h) && c.Addons.NodeLocalDNS.Enabled {
		list = append(list, source{"node-local-dns", loopback, v1alpha1.DNSCacheMetricsPort, false})
	}
	return list
}

// address returns the listen address of the proxy on h.
func address(h v1alpha1.Host) string {
	return net.JoinHostPort(cluster.NodeAddress(h), strconv.Itoa(v1alpha1.MonitoringPort))
}

// targets returns all metrics sources of the cluster for Prometheus HTTP service discovery. Kubernetes service
// discovery would miss hosts without Node objects. Each target has its own line, so that plans show readable diffs.
// Unreachable hosts stay in the list, so that alerts fire.
func targets(c *cluster.Cluster) string {
	var lines []string
	for _, h := range c.Hosts {
		if cluster.NodeAddress(h) == "" { // the host has never been reachable
			continue
		}
		for _, s := range sources(c, h) {
			lines = append(lines, fmt.Sprintf(`{"targets":[%q],"labels":{"instance":%q,"job":%q,"__metrics_path__":%q}}`,
				address(h), h.Name, s.job, s.path()))
		}
	}
	return "[\n" + strings.Join(lines, ",\n") + "\n]\n"
}
