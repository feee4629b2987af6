package loadbalancer

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Kubewright uses its own files and unit, so that haproxy.service and /etc/haproxy remain available for another HAProxy
// on the host.
const (
	configPath = facts.BalancerConfig
	// Unit is the load balancer's systemd unit.
	Unit = facts.BalancerUnit

	// caPath is the certificate of the CA that signs API server certificates. It is installed on every node before the
	// load balancer starts.
	caPath = credential.PKIDir + "/" + pki.Kubernetes + ".crt"
)

// haproxyConfig returns the configuration for HAProxy 2.6 (as in Debian 12) and newer. It differs from kubeadm's guide
// (docs/ha-considerations.md) and Kubespray (roles/kubernetes/node/templates/loadbalancer/haproxy.cfg.j2) as follows:
//
//   - Health checks verify API server certificates, so clients are not sent to an impostor, where their connections
//     would fail.
//   - Health checks use /readyz instead of /healthz, so an API server gets no connections before it can serve them.
//   - Backends are chosen at random. Each worker has its own load balancer, which sees only its own connections. Round
//     robin or least connections would send the first connection of every worker, the kubelet's, to the same server.
//   - Idle connections are closed after 4 hours instead of 35 s or 15 min, because exec and port-forward are often
//     idle. This matches streamingConnectionIdleTimeout in kubelet.config.k8s.io/v1beta1. TCP keepalives start after 30
//     s, like the health checks of Kubernetes clients (the HTTP/2 ReadIdleTimeout in k8s.io/apimachinery/pkg/util/net).
//   - Connections to a server that is marked down are closed immediately. Clients would need up to 45 s to notice.
//   - The connect timeout is 1 s instead of 5 s, so a server that loses power is detected after three such timeouts.
//   - After a reload, the old process closes its remaining connections after 30 s. It no longer runs health checks, so
//     its clients would stay connected to a server that fails or loses its etcd, and it would live as long as the
//     kubelet.
//
// The connection limit is Kubespray's.
//
// On a host that can hold the virtual IP, the load balancer also serves all other hosts. It has a higher connection
// limit and chooses backends by least connections. It also serves a health endpoint for keepalived on loopback, and
// optionally a statistics page.
func haproxyConfig(c *cluster.Cluster, h v1alpha1.Host) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line(files.Header + ": it follows the control planes and the endpoint of the cluster file.")
	line("global")
	line("    log stdout format short daemon notice")
	line("    maxconn %d", maxConnections(c, h))
	line("    no strict-limits # where it may not open so many files, it takes fewer connections, rather than none")
	line("    nbthread 1")
	line("    hard-stop-after 30s")

	line("\ndefaults")
	line("    mode tcp")
	line("    option tcplog")
	line("    option log-separate-errors")
	line("    option clitcpka")
	line("    clitcpka-idle 30s")
	line("    clitcpka-intvl 5s")
	line("    clitcpka-cnt 3")
	line("    option srvtcpka")
	line("    srvtcpka-idle 30s")

	line("    srvtcpka-intvl 5s")
	line("    srvtcpka-cnt 3")
	line("    option redispatch 1")
	line("    retries 3")
	line("    timeout connect 1s") // also applies to health checks, unless inter is shorter
	line("    timeout check 5s")
	line("    timeout queue 20s")
	line("    timeout client 4h")
	line("    timeout server 4h")
	line("\nfrontend endpoint")
	line("    log global # what becomes of servers is said on standard error, and would be said twice")

	for _, a := range binds(c, h) {
		line("    bind %s", a)
	}

	line("    default_backend apiservers")
	every := checkEvery(c)
	line("\nbackend apiservers")
	line("    balance %s", balancing(c, h))
	line("    option httpchk")
	line("    http-check send meth GET uri %s ver HTTP/1.1 hdr Host %s", checkPath(c), c.Endpoint.Name)
	line("    http-check expect status 200")
	line(
		"    default-server check check-ssl check-sni %[1]s verify required verifyhost %[1]s ca-file %[2]s inter "+
			"%[3]dms fastinter %[4]dms downinter %[3]dms fall 3 rise 2 "+
			"observe layer4 error-limit 1 on-error fastinter on-marked-down shutdown-sessions", c.Endpoint.Name,
		caPath, every.Milliseconds(), (every / 4).Milliseconds())

	for _, s := range servers(c) {
		line("    server %s %s", s.name, s.address)
	}

	if c.HoldsVIP(h) {
		verify := "required verifyhost " + registry.PeerName + " ca-file " + caPath
		b.WriteString(haproxyRegistry(c, net.JoinHostPort(c.Endpoint.Address, strconv.Itoa(c.Registry.Port)), verify))
		b.WriteString(health(c))
		b.WriteString(statistics(c, h))
	}
	return b.String()
}

// checkPath returns the path for load balancer health checks. It excludes the shutdown check: a terminating API server
// keeps serving briefly and then closes its connections itself, and marking it down earlier would abort requests.
func checkPath(c *cluster.Cluster) string { return c.Health("/readyz", "shutdown") }

// checksPerSecond is the maximum total rate of health checks that all load balancers send to one healthy API server.
// Each check is a TLS handshake of about a millisecond.
const checksPerSecond = 250

// checkEvery returns the health check interval: 1 s for up to 250 load balancers, doubling each time their number
// doubles. Adding a worker therefore changes other hosts only when the count crosses such a threshold.
func checkEvery(c *cluster.Cluster) time.Duration {
	balancers := lists.Count(c.Hosts, c.Balancer)
	every := time.Second
	for most := checksPerSecond; balancers > most; most *= 2 {
		every *= 2
	}
	return every
}

// servers returns the API servers whose internal addresses are known.
func servers(c *cluster.Cluster) []upstream {
	return slices.DeleteFunc(upstreams(c), func(u upstream) bool {
		return cluster.NodeAddress(*c.Host(u.name)) == "" // not determined yet
	})
}

// binds returns the load balancer's listen addresses: loopback for its own host, and the virtual IP for all hosts.
func binds(c *cluster.Cluster, h v1alpha1.Host) []string {
	var list []string
	if c.LocalBalancer(h) {
		for _, a := range c.Loopback() {
			list = append(list, net.JoinHostPort(a, strconv.Itoa(c.Cluster.APIServer.Port)))
		}
	}
	if c.HoldsVIP(h) {
		list = append(list, net.JoinHostPort(c.Endpoint.Address, strconv.Itoa(c.BalancerPort(h))))
	}
	return list
}

func maxConnections(c *cluster.Cluster, h v1alpha1.Host) int {
	if c.HoldsVIP(h) {
		return 20000
	}
	return 4000
}

func balancing(c *cluster.Cluster, h v1alpha1.Host) string {
	if c.HoldsVIP(h) {
		return "leastconn"
	}
	return "random"
}

// health returns the configuration of the health endpoint for keepalived. It forwards /readyz to a healthy API server
// and verifies that server's certificate, as a client would.
func health(c *cluster.Cluster) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("\ndefaults")
	line("    mode http")
	line("    option redispatch 1")
	line("    retries 3")
	line("    timeout connect 2s")
	line("    timeout client 30s")
	line("    timeout server 5s")
	line("\nfrontend health # keepalived asks here")
	line("    bind %s", healthAddress)
	line("    http-request deny unless { path /readyz }")
	line("    default_backend readyz")
	line("\nbackend readyz")
	line("    http-request set-header Host %s", c.Endpoint.Name)
	_, query, _ := strings.Cut(checkPath(c), "?")
	line("    http-request set-query %s", query)

	for _, s := range servers(c) {
		line(
			"    server %[1]s %[2]s ssl sni str(%[3]s) verify required verifyhost %[3]s ca-file %[4]s track "+
				"apiservers/%[1]s", s.name, s.address, c.Endpoint.Name, caPath)
	}
	return b.String()
}

// statistics returns the configuration of the statistics page, or "" if it is disabled. The password is passed in the
// environment and never appears in the configuration.
func statistics(c *cluster.Cluster, h v1alpha1.Host) string {
	s := c.Endpoint.Keepalived.Statistics
	if !s.Wanted() {
		return ""
	}

	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("\nfrontend statistics")
	line("    bind %s", net.JoinHostPort(cluster.NodeAddress(h), strconv.Itoa(s.Port)))
	line("    stats enable")
	line("    stats uri /")
	line("    stats refresh 10s")
	line("    stats hide-version")
	line(`    stats auth "%s:${%s}"`, s.Credentials.Username, passwordVariable)
	return b.String()
}

const (
	// passwordVariable is the environment variable that holds the password of the statistics page, and passwordPath is
	// the file that sets it.
	passwordVariable = "STATISTICS_PASSWORD"
	passwordPath     = "/etc/kubewright/endpoint-statistics.env"
)

// environment returns a systemd environment file with the statistics password, escaped for double quotes
// (systemd.exec(5), EnvironmentFile).
func environment(password string) string {
	return passwordVariable + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", "$",
		`\$`).Replace(password) + "\"\n"
}
