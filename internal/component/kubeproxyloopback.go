package component

import (
	"cmp"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
)

// KubeProxyLoopback returns the loopback address on which kube-proxy serves metrics. It is in the IP family of
// bindAddress (getDefaultAddresses in pkg/proxy/apis/config/v1alpha1).
func KubeProxyLoopback(c *cluster.Cluster) string {
	bind, _ := c.KubeProxy.Config["bindAddress"].(string)
	if strings.Contains(cmp.Or(bind, c.Network.PodRanges[0]), ":") {
		return "::1"
	}
	return "127.0.0.1"
}
