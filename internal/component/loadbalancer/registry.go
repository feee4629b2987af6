package loadbalancer

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/registry"
)

// haproxyRegistry is the section for the cluster's registry, if it has one. Any host can answer any request; a client
// stays with one only to spare them the forwarding. Connections to a host that is marked down stay: it may be draining
// them. Those to a dead one end by tcp-ut, or by keepalives. The limit leaves most connections to the API.
func haproxyRegistry(c *cluster.Cluster, address, verify string) string {
	if !c.HasRegistry() {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, `
listen %s-registry
    bind %s
    maxconn 5000
    balance source
    hash-type consistent
    option httpchk GET %s
    default-server check check-ssl verify %s inter 1s fastinter 250ms fall 2 rise 2 tcp-ut 20s init-addr libc,none
`, c.Name, net.JoinHostPort(address, strconv.Itoa(c.Registry.Port)), registry.ReadyPath, verify)
	for _, h := range c.With(v1alpha1.RegistryRole) {
		fmt.Fprintf(&b, "    server %s %s\n", h.Name, c.RegistryAt(h))
	}
	return b.String()
}

// nginxRegistry is the same for nginx's module stream.
func nginxRegistry(c *cluster.Cluster) string {
	if !c.HasRegistry() {
		return ""
	}
	var servers strings.Builder
	for _, h := range c.With(v1alpha1.RegistryRole) {
		fmt.Fprintf(&servers, "        server %s max_fails=1 fail_timeout=5s; # %s\n", c.RegistryAt(h), h.Name)
	}
	return fmt.Sprintf(`    upstream %[1]s-registry {
        hash $remote_addr consistent;
%[2]s    }
    server {
        listen %[3]d;
        proxy_pass %[1]s-registry;
        proxy_connect_timeout 2s;
    }
`, c.Name, &servers, c.Registry.Port)
}
