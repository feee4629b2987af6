package loadbalancer

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// program is where a unit finds its program. The zero one is a package of the host, as older bundles have it.
type program struct {
	image []resource.Resource
	// root are the lines by which a unit runs within the image.
	root string
}

// programOf is a host image. All of /etc is bound, since the mount of a file or directory in it would keep what was
// replaced. Older versions of systemd do not bring their socket along by themselves.
func programOf(in component.Context, name string) program {
	image, found := in.HostImage(name)
	if !found {
		return program{}
	}
	return program{[]resource.Resource{image},
		"RootDirectory=" + image.Dir() + "\nMountAPIVFS=yes\nBindReadOnlyPaths=/etc /run/systemd/notify\n"}
}

func (p program) packaged() bool { return p.image == nil }

// runs is a unit that is restarted when its image or one of some resources changes, and reloaded for its configuration.
func (p program) runs(name string, config resource.Resource, restartOn ...resource.Resource) []resource.Resource {
	unit := systemd.Unit{Name: name, Active: true, Enabled: true, ReloadOn: []resource.ID{config.ID()}}
	for _, r := range slices.Concat(p.image, restartOn) {
		unit.RestartOn = append(unit.RestartOn, r.ID())
	}
	return slices.Concat(p.image, []resource.Resource{config}, restartOn, []resource.Resource{unit})
}

// service is like Debian's haproxy.service, with a user of its own that may do nothing but listen, at a port below 1024
// if the API has one.
func service(c *cluster.Cluster, h v1alpha1.Host, p program) string {
	text := strings.Replace(unit, "[Service]\n", "[Service]\n"+p.root, 1)
	if c.HoldsVIP(h) {
		text = strings.Replace(text, "LimitNOFILE=16384", "LimitNOFILE=65536", 1)
		if c.Endpoint.Keepalived.Statistics.Wanted() {
			text = strings.Replace(text, "Type=notify\n", "EnvironmentFile="+passwordPath+"\nType=notify\n", 1)
		}
	}
	return text
}

const unit = `# Kubewright wrote this, and writes it again when it is changed here: put more beside it with "systemctl edit".
[Unit]
Description=Balancer in front of the Kubernetes API servers
Documentation=man:haproxy(1)
After=network.target
StartLimitIntervalSec=0

[Service]
ExecStart=/usr/sbin/haproxy -Ws -f ` + configPath + `
ExecReload=/usr/sbin/haproxy -Ws -f ` + configPath + ` -c -q
ExecReload=/bin/kill -USR2 $MAINPID
Type=notify
KillMode=mixed
Restart=always
RestartSec=1
SuccessExitStatus=143
LimitNOFILE=16384

DynamicUser=yes
AmbientCapabilities=CAP_NET_BIND_SERVICE
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
LockPersonality=yes
MemoryDenyWriteExecute=yes
NoNewPrivileges=yes
PrivateDevices=yes
ProtectControlGroups=yes
ProtectHome=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
RestrictNamespaces=yes
SystemCallArchitectures=native

[Install]
WantedBy=multi-user.target
`

// user is that of keepalived. It cannot be a dynamic one: keepalived looks the name up, and if that fails goes on
// without its health check.
func (p program) user() string {
	if p.packaged() {
		return "haproxy"
	}
	return "nobody"
}

// addressService is keepalived without what only root may do but for addresses and raw packets, and choosing groups,
// which it does before each run of the script although it has them already. An address that it leaves behind when it
// dies is taken away, since another host has it by then.
func addressService(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, p program) string {
	// With a configuration that fails this test, it would start and hold the address without a health check.
	check := "ExecStartPre=/usr/sbin/keepalived --config-test --use-file=" + keepalivedPath + "\n"
	user, ip := "User="+p.user(), "/sbin/ip"
	if p.packaged() { // as it runs on such hosts: another unit would restart it
		user, ip, check = user+"\nGroup="+p.user(), "+"+ip, ""
	}
	after := ""
	if name, _, known := f.InterfaceOf(addressOf(c, h)); known {
		after = "ExecStopPost=-" + ip + " address delete " + address(c, name, true) + "\n"
	}
	return `# Kubewright wrote this, and writes it again when it is changed here: put more beside it with "systemctl edit".
[Unit]
Description=Address of the Kubernetes API that wanders
Documentation=man:keepalived(8)
After=network-online.target ` + RulesUnit + ` ` + Unit + `
Wants=network-online.target ` + RulesUnit + `
StartLimitIntervalSec=0

[Service]
` + p.root + check + `ExecStart=/usr/sbin/keepalived --dont-fork --log-console --no-syslog --vrrp --use-file=` +
		keepalivedPath +
		` --pid=/run/kubewright-endpoint/keepalived.pid --vrrp_pid=/run/kubewright-endpoint/vrrp.pid
ExecReload=/usr/sbin/keepalived --config-test --use-file=` + keepalivedPath + `
ExecReload=/bin/kill -HUP $MAINPID
` + after + `Type=notify
NotifyAccess=all
KillMode=mixed
Restart=always
RestartSec=1

` + user + `
RuntimeDirectory=kubewright-endpoint
AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW CAP_SETGID
CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW CAP_SETGID
LockPersonality=yes
MemoryDenyWriteExecute=yes
NoNewPrivileges=yes
PrivateDevices=yes
PrivateTmp=yes
ProtectControlGroups=yes
ProtectHome=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectSystem=strict
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK AF_PACKET
RestrictNamespaces=yes
SystemCallArchitectures=native

[Install]
WantedBy=multi-user.target
`
}
