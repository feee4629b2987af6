package component

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// IgnoreProxy is the directive that hides a proxy in systemd's own environment from a service. Every unit needs it
// whose program reads these variables. It empties them, because UnsetEnvironment would also remove the values of an
// EnvironmentFile and of the user's drop-ins.
const IgnoreProxy = "Environment=HTTP_PROXY= HTTPS_PROXY= ALL_PROXY= NO_PROXY= " +
	"http_proxy= https_proxy= all_proxy= no_proxy=\n"

// IgnoreProxyUnless returns IgnoreProxy, or "" if the service keeps its inherited proxy.
func IgnoreProxyUnless(kept bool) string {
	if kept {
		return ""
	}
	return IgnoreProxy
}

// KeptProxy returns the services of a host that keep their inherited proxy until the user decides, because image pulls
// or backups may work only through it.
func KeptProxy(c *cluster.Cluster, h v1alpha1.Host, f facts.Host) facts.InheritedProxy {
	lacksProxy := func(s v1alpha1.S3Store) bool { return s.Proxy == nil }
	backupsUseProxy := c.Backup.HeartbeatURL.Wanted() || slices.ContainsFunc(c.Backup.S3, lacksProxy)
	_, kubeletFetchesCredentials := c.KubeletOf(h).ExtraArgs["image-credential-provider-config"]
	runtime := c.RuntimeOf(h)
	return facts.InheritedProxy{
		Runtime: f.InheritedProxy.Runtime && runtime.Proxy.URL == "" && !runtime.External(),
		Kubelet: f.InheritedProxy.Kubelet && kubeletFetchesCredentials,
		Backups: f.InheritedProxy.Backups && backupsUseProxy && c.TakesBackups(),
	}
}
