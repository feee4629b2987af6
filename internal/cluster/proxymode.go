package cluster

import (
	"cmp"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// ProxyMode is the mode of kube-proxy: that of the cluster file, or the cluster's default.
func (c *Cluster) ProxyMode() string {
	return cmp.Or(c.KubeProxy.Mode, c.defaultProxyMode, v1alpha1.NFTables)
}

// WithDefaultProxyMode is a copy with that default, which depends on the hosts.
func (c *Cluster) WithDefaultProxyMode(mode string) *Cluster {
	with := *c
	with.defaultProxyMode = mode
	return &with
}
