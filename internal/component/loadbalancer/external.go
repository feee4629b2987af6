package loadbalancer

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
)

// upstream is an API server as a load balancer backend.
type upstream struct{ name, address string }

// upstreams returns all API servers in the cluster file, at their internal addresses. If a host's internal address has
// not been determined, its SSH address is used.
func upstreams(c *cluster.Cluster) []upstream {
	var list []upstream
	for _, h := range c.With(v1alpha1.ControlPlane) {
		list = append(list, upstream{h.Name, net.JoinHostPort(cmp.Or(cluster.NodeAddress(h), h.Address),
			strconv.Itoa(c.Cluster.APIServer.Port))})
	}
	return list
}

// publicPort returns the port on which clients reach the endpoint.
func publicPort(c *cluster.Cluster) int { return cmp.Or(c.Endpoint.Port, c.Cluster.APIServer.Port) }

// listensOnIPv6 reports whether clients may reach an external load balancer over IPv6.
func listensOnIPv6(c *cluster.Cluster) bool {
	if a, err := netip.ParseAddr(c.Endpoint.Address); err == nil {
		return a.Unmap().Is6()
	}
	return c.PodsUseIPv6()
}

// anyAddress returns the arguments of HAProxy's "bind" for a port on all addresses of an external load balancer.
func anyAddress(c *cluster.Cluster, port int) string {
	if listensOnIPv6(c) {
		return fmt.Sprintf("[::]:%d v4v6", port)
	}
	return fmt.Sprintf(":%d", port)
}

// nginxListen is like anyAddress, and returns complete nginx directives.
func nginxListen(c *cluster.Cluster, port int) string {
	if listensOnIPv6(c) {
		return fmt.Sprintf("listen %d; listen [::]:%[1]d;", port)
	}
	return fmt.Sprintf("listen %d;", port)
}

// externalHeader returns the comment at the top of a configuration for an external load balancer.
func externalHeader(c *cluster.Cluster) string {
	return fmt.Sprintf(
		"# API load balancer for the cluster %s, on port %d. Generated from the cluster file by \"kubewright "+
			"endpoint config\".\n# Generate it again after adding or removing control plane nodes.\n", c.Name,
		publicPort(c))
}

// ExternalHAProxy returns a complete configuration for a user-managed HAProxy 2.2 or newer. It follows haproxyConfig,
// which explains the settings, with these differences:
//
//   - API server certificates are not verified, because the CA may not exist yet. Clients still verify them, and a
//     comment in the output explains how to enable verification.
//   - Backends are chosen by least connections, because one load balancer sees all connections.
//   - The connection limit is higher, because it serves the whole cluster.
func ExternalHAProxy(c *cluster.Cluster) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	b.WriteString(externalHeader(c))
	line("global")
	line("    log stdout format short daemon notice")
	line("    maxconn 20000")
	line("    no strict-limits # if the open files limit is too low, accept fewer connections instead of failing")
	line("    hard-stop-after 30s")
	line("\ndefaults")
	line("    log global")
	line("    mode tcp")

	line("    option tcplog")
	line("    option clitcpka")
	line("    option srvtcpka")
	line("    option redispatch 1")
	line("    retries 3")
	line("    timeout connect 1s")
	line("    timeout check 5s")
	line("    timeout queue 20s")
	line("    timeout client 4h")
	line("    timeout server 4h")
	line("\nfrontend %s", c.Name)

	if listensOnIPv6(c) {
		line("    bind %s", anyAddress(c, publicPort(c)))
	} else {
		line("    bind :%d # with IPv6: bind [::]:%[1]d v4v6", publicPort(c))
	}

	line("    default_backend %s-apiservers", c.Name)
	line("\nbackend %s-apiservers", c.Name)
	line("    balance leastconn")
	line("    option httpchk")
	line("    http-check send meth GET uri %s ver HTTP/1.1 hdr Host %s", checkPath(c), c.Endpoint.Name)
	line("    http-check expect status 200")
	line(
		"    # To verify certificates in health checks, copy %s from a control plane node to this host, and replace "+
			"\"verify none\" with:", caPath)
	line("    # verify required verifyhost %[1]s check-sni %[1]s ca-file PATH", c.Endpoint.Name)
	line(
		"    default-server check check-ssl verify none inter 1s fastinter 250ms downinter 1s fall 3 rise 2 observe " +
			"layer4 error-limit 1 on-error fastinter on-marked-down shutdown-sessions")

	for _, u := range upstreams(c) {
		line("    server %s %s", u.name, u.address)
	}
	return b.String() + haproxyRegistry(c, anyAddress(c, c.Registry.Port), "none")
}

// ExternalNginx returns the configuration for the main context of a user-managed nginx with the stream module. It has
// no active health checks, which only the commercial edition supports. A server that does not accept connections is
// skipped.
func ExternalNginx(c *cluster.Cluster) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	b.WriteString(externalHeader(c))
	line(
		"# Put this next to \"http { … }\" in nginx.conf, not inside it. It needs the stream module (on Debian: " +
			"libnginx-mod-stream).")
	line("stream {")
	line("    upstream %s-apiservers {", c.Name)
	line("        least_conn;")

	for _, u := range upstreams(c) {
		line("        server %s max_fails=1 fail_timeout=5s; # %s", u.address, u.name)
	}

	line("    }")
	line("    server {")
	if listensOnIPv6(c) {
		line("        %s", nginxListen(c, publicPort(c)))
	} else {
		line("        listen %d; # with IPv6 also: listen [::]:%[1]d;", publicPort(c))
	}

	line("        proxy_pass %s-apiservers;", c.Name)
	line("        proxy_connect_timeout 2s;")
	line("        proxy_timeout 4h; # exec and port-forward may be idle")
	line("        proxy_socket_keepalive on;")
	line("    }")
	b.WriteString(nginxRegistry(c))
	line("}")
	return b.String()
}
