package loadbalancer

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// program describes where a unit finds its binary. The zero value means a package installed on the host, as with older
// bundles.
type program struct {
	image []resource.Resource
	// root holds the unit directives that run the service inside the image.
	root string
}

// programOf returns the program for the named host image, or the zero program if the bundle lacks that image. All of
// /etc is bind-mounted, because a mount of a single file or directory would keep the old version after it is replaced.
// The notify socket is mounted explicitly, because older systemd versions do not do so.
func programOf(in component.Context, h v1alpha1.Host, name string) program {
	image, found := hostimage.Find(in.BundleOf(h), name)
	if !found {
		return program{}
	}
	return program{[]resource.Resource{image},
		"RootDirectory=" + image.Dir() + "\nMountAPIVFS=yes\nBindReadOnlyPaths=/etc /run/systemd/notify\n"}
}

func (p program) packaged() bool { return p.image == nil }

// unitResources returns the resources that run the named unit. The unit is restarted when the image or one of restartOn
// changes, and reloaded when config changes.
func (p program) unitResources(name string, config resource.Resource,
	restartOn ...resource.Resource) []resource.Resource {
	unit := systemd.Unit{Name: name, Active: true, Enabled: true, ReloadOn: []resource.ID{config.ID()}}
	if name == AddressUnit { // close connections while the host has the virtual IP, or watches hang for 45 s
		unit.Pauses = Unit
	}
	for _, r := range slices.Concat(p.image, restartOn) {
		unit.RestartOn = append(unit.RestartOn, r.ID())
	}
	return slices.Concat(p.image, []resource.Resource{config}, restartOn, []resource.Resource{unit})
}

// service returns the load balancer's unit. It resembles Debian's haproxy.service, but runs as a dynamic user whose
// only capability is to bind ports below 1024, in case the API uses one.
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

const unit = files.Header + `: put more beside it with "systemctl edit".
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

// user returns the user that keepalived runs as. It cannot be a dynamic user: keepalived looks up the name, and
// continues without its health check if the lookup fails.
func (p program) user() string {
	if p.packaged() {
		return "haproxy"
	}
	return "nobody"
}

// addressService returns the keepalived unit. It has capabilities only to manage addresses, send raw packets and set
// groups, which keepalived does before every run of the script even though they do not change. If keepalived dies and
// leaves the virtual IP behind, the unit removes it, because another host has taken over by then.
func addressService(c *cluster.Cluster, h v1alpha1.Host, f facts.Host, p program) string {
	// If the configuration fails this test, keepalived would start and hold the virtual IP without a health check.
	configTest := "ExecStartPre=/usr/sbin/keepalived --config-test --use-file=" + keepalivedPath + "\n"
	user := "User=" + p.user()
	ip := "/sbin/ip"
	if p.packaged() {
		// keepalived comes from a package, as with older bundles. Keep the unit that such hosts already have, because
		// any change would restart keepalived.
		user = user + "\nGroup=" + p.user()
		ip = "+" + ip // systemd runs a command with this prefix with full privileges
		configTest = ""
	}

	releaseVIP := ""
	if device, _, deviceKnown := f.InterfaceOf(addressOf(c, h)); deviceKnown {
		releaseVIP = "ExecStopPost=-" + ip + " address delete " + address(c, device, deviceKnown) + "\n"
	}

	return files.Header + `: put more beside it with "systemctl edit".
[Unit]
Description=Address of the Kubernetes API that wanders
Documentation=man:keepalived(8)
After=network-online.target ` + RulesUnit + ` ` + Unit + `
Wants=network-online.target ` + RulesUnit + `
StartLimitIntervalSec=0

[Service]
` + p.root + configTest + `ExecStart=/usr/sbin/keepalived --dont-fork --log-console --no-syslog --vrrp --use-file=` +
		keepalivedPath +
		` --pid=/run/kubewright-endpoint/keepalived.pid --vrrp_pid=/run/kubewright-endpoint/vrrp.pid
ExecReload=/usr/sbin/keepalived --config-test --use-file=` + keepalivedPath + `
ExecReload=/bin/kill -HUP $MAINPID
` + releaseVIP + `Type=notify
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
