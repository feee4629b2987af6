package cluster

import (
	"cmp"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// ProxyMode returns kube-proxy's mode from the cluster file or, if it sets none, the cluster's default mode.
func (c *Cluster) ProxyMode() string {
	return cmp.Or(c.KubeProxy.Mode, c.defaultProxyMode, v1alpha1.NFTables)
}

// WithDefaultProxyMode returns a copy of the cluster with the given default mode for kube-proxy. The default depends on
// the hosts.
func (c *Cluster) WithDefaultProxyMode(mode string) *Cluster {
	with := *c
	with.defaultProxyMode = mode
	return &with
}
