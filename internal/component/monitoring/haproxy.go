package monitoring

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

const (
	configPath  = "/etc/kubewright/metrics.cfg"
	loginPath   = "/etc/kubewright/metrics.env"
	targetsPath = "/etc/kubewright/metrics-targets.json"
	header      = files.Header + ".\n"
)

// haproxyConfig returns the proxy's configuration. listSize is the size in bytes of the host's target list, or 0 if it
// has none.
func haproxyConfig(c *cluster.Cluster, h v1alpha1.Host, listSize int) string {
	const buffer = 16 << 10 // HAProxy's default buffer size; a file that it serves must fit in one buffer
	// Leave at least one default buffer of room beyond the list.
	bufferSize := (listSize/buffer + 2) * buffer
	var front, back strings.Builder
	fmt.Fprintf(&front, header+`global
    maxconn 200
    nbthread 1
    hard-stop-after 30s
    tune.bufsize %d

defaults
    mode http
    retries 0
    timeout connect 1s
    timeout http-request 5s
    timeout client 30s
    timeout server 30s

frontend metrics
    bind %s
    monitor-uri /healthz
    http-request auth realm metrics unless { req.fhdr(authorization),sha2(256),hex -m str "${LOGIN}" }
    http-request deny deny_status 405 unless METH_GET
    http-request del-header Authorization
`, bufferSize, address(h))
	if listSize > 0 {
		fmt.Fprintf(&front, "    http-request return content-type application/json file %s if { path /targets }\n",
			targetsPath)
	}

	for _, s := range sources(c, h) {
		server := net.JoinHostPort(s.host, strconv.Itoa(s.port))
		if s.tls {
			server += " ssl verify none" // self-signed, on loopback, and no secret is sent
		}
		fmt.Fprintf(&front, "    use_backend %s if { path %s }\n", s.job, s.path())
		fmt.Fprintf(&back, "\nbackend %s\n    http-request set-uri /metrics\n    server local %s\n", s.job, server)
	}
	return front.String() + "    default_backend unknown\n" + back.String() +
		"\nbackend unknown\n    http-request deny deny_status 404\n"
}

// service returns the unit that runs HAProxy unprivileged inside its image.
func service(image files.HostImage) string {
	return header + `[Unit]
Description=Metrics proxy for Prometheus
After=network-online.target
StartLimitIntervalSec=0

[Service]
RootDirectory=` + image.Dir() + `
MountAPIVFS=yes
BindReadOnlyPaths=/etc /run/systemd/notify
EnvironmentFile=` + loginPath + `
ExecStart=/usr/sbin/haproxy -Ws -f ` + configPath + `
ExecReload=/usr/sbin/haproxy -Ws -f ` + configPath + ` -c -q
ExecReload=/bin/kill -USR2 $MAINPID
Type=notify
KillMode=mixed
Restart=always
RestartSec=1
SuccessExitStatus=143

DynamicUser=yes
CapabilityBoundingSet=
MemoryDenyWriteExecute=yes
NoNewPrivileges=yes
PrivateDevices=yes
ProtectHome=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
RestrictNamespaces=yes

[Install]
WantedBy=multi-user.target
`
}
