package loadbalancer

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/host/registry"
)

// haproxyRegistry returns the HAProxy section for the cluster's registry, or "" if there is none. Any registry host can
// serve any request, and source affinity only avoids forwarding between hosts. Connections to a host that is marked
// down stay open, because it may be draining them. Connections to a dead host are ended by tcp-ut or keepalives.
// maxconn reserves most connections for the API. The arguments bind and verify are the values of the HAProxy keywords
// with those names.
func haproxyRegistry(c *cluster.Cluster, bind, verify string) string {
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
`, c.Name, bind, registry.ReadyPath, verify)
	for _, h := range c.With(v1alpha1.RegistryRole) {
		fmt.Fprintf(&b, "    server %s %s\n", h.Name, c.RegistryAt(h))
	}
	return b.String()
}

// nginxRegistry is like haproxyRegistry, for the nginx stream module.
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
        %[3]s
        proxy_pass %[1]s-registry;
        proxy_connect_timeout 2s;
    }
`, c.Name, &servers, nginxListen(c, c.Registry.Port))
}
