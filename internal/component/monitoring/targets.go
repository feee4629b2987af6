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

const loopback = "127.0.0.1"

// source is a component that serves metrics on loopback.
type source struct {
	job, host string
	port      int
	tls       bool
}

func (s source) path() string { return "/metrics/" + s.job }

// sources returns the metrics sources on a host.
func sources(c *cluster.Cluster, h v1alpha1.Host) (list []source) {
	if runsExporter(c, h) {
		list = append(list, source{job: "kubewright", host: loopback, port: v1alpha1.ExporterPort})
	}
	if c.HasAnyMember(h) { // fast path for most hosts, which avoids a scan of all other hosts
		for _, e := range c.EtcdClusters() {
			if e.HasHost(h.Name) {
				list = append(list, source{job: e.Name, host: cluster.LoopbackOf(h), port: e.MetricsPort})
			}
		}
	}

	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		list = append(list, source{job: "kube-controller-manager", host: loopback, port: 10257, tls: true},
			source{job: "kube-scheduler", host: loopback, port: 10259, tls: true})
	}
	if c.IsNode(h) && !c.KubeProxy.Disabled {
		list = append(list, source{job: "kube-proxy", host: component.KubeProxyLoopback(c), port: 10249})
	}
	if c.IsNode(h) && c.Addons.NodeLocalDNS.Enabled {
		list = append(list, source{job: "node-local-dns", host: loopback, port: v1alpha1.DNSCacheMetricsPort})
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
