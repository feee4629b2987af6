package runtime

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// proxyPath holds the proxy environment variables. They are not in the unit, because systemd shows a unit's environment
// to every user.
const proxyPath = "/etc/containerd/proxy.env"

// ignoreProxy returns the unit directive that hides a proxy in systemd's environment, or "" if the runtime keeps it.
func ignoreProxy(in component.Context, h v1alpha1.Host) string {
	return component.IgnoreProxyUnless(component.KeptProxy(in.Cluster, h, in.Hosts[h.Name]).Runtime)
}

// proxySetting returns the unit directive that loads proxyPath, or "" if there is no proxy.
func proxySetting(c *cluster.Cluster, h v1alpha1.Host) string {
	if c.RuntimeOf(h).Proxy.URL == "" {
		return ""
	}
	return "EnvironmentFile=" + proxyPath + "\n"
}

// proxyFiles returns the file with the proxy variables, or nil if there is no proxy.
func proxyFiles(c *cluster.Cluster, h v1alpha1.Host) []files.File {
	p := c.RuntimeOf(h).Proxy
	if p.URL == "" {
		return nil
	}
	address := p.URL
	if p.Credentials.Username != "" { // quotes and newlines are percent-encoded
		login := url.UserPassword(p.Credentials.Username, c.ProxyPasswords[h.Pool])
		address = strings.Replace(address, "://", "://"+login.String()+"@", 1)
	}
	f := files.NewFile(proxyPath, fmt.Sprintf(
		files.Header+": change runtime in the cluster file.\n"+
			"HTTP_PROXY='%s'\nHTTPS_PROXY='%s'\nNO_PROXY='%s'\n", address, address, strings.Join(noProxy(c, h), ",")))
	f = f.AsSecret(c.Has(cluster.ProxyLogin))
	return []files.File{f}
}

// noProxy returns the NO_PROXY entries for a host. CNI plugins inherit the variables, and some of them connect to the
// API. Other hosts are not listed, so that adding or removing a host does not restart the runtime everywhere.
func noProxy(c *cluster.Cluster, h v1alpha1.Host) []string {
	list := slices.Concat([]string{"localhost", "127.0.0.0/8", "::1", h.Name}, h.InternalAddresses,
		[]string{c.Endpoint.Name, c.Endpoint.Address, ".svc", "." + c.Network.DNSDomain},
		c.Network.PodRanges, c.Network.ServiceRanges, c.RuntimeOf(h).Proxy.NoProxy)
	return slices.DeleteFunc(list, func(entry string) bool { return entry == "" })
}
