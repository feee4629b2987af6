package timesync

import (
	"path"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Unit runs the bundle's chrony.
const Unit = "kubewright-chrony.service"

// stateDir holds chrony's drift file.
const stateDir = "/var/lib/kubewright-chrony"

// client is the path of the bundle's chronyc, which is the same for every version.
const client = "/opt/kubewright/chrony/chronyc"

// daemon holds the unit and the paths of chrony on a host.
type daemon struct {
	unit, config, drift, client string
	// image is nil with an older bundle, in which case the distribution's chrony is used.
	image *files.HostImage
}

// daemonOf returns the bundle's chrony, or the distribution's if the bundle has none.
func daemonOf(in component.Context, h v1alpha1.Host, f facts.Host) daemon {
	if image, found := hostimage.Find(in.BundleOf(h), "chrony"); found {
		return daemon{unit: Unit, config: "/etc/kubewright/chrony.conf", drift: stateDir + "/drift", client: client,
			image: &image}
	}
	if f.Packages == "dnf" {
		return daemon{unit: "chronyd.service", config: "/etc/chrony.conf", drift: "/var/lib/chrony/drift",
			client: "chronyc"}
	}
	return daemon{unit: "chrony.service", config: "/etc/chrony/chrony.conf", drift: "/var/lib/chrony/chrony.drift",
		client: "chronyc"}
}

// otherDaemons are competing time daemons, which would fight with chrony over the clock. They are declared as stopped
// even if they are not running. Otherwise the next run would drop the resource and restore them.
var otherDaemons = []string{"systemd-timesyncd.service", "ntp.service", "ntpd.service", "ntpsec.service",
	"openntpd.service"}

// resources returns the resources that run chrony with the given configuration. They also stop all other time daemons,
// including the chrony that is not used, the bundle's or the distribution's: a systemd.Unit with only a name is stopped
// and disabled.
func (d daemon) resources(configuration string) []resource.Resource {
	list := lists.Map(otherDaemons, func(unit string) resource.Resource { return systemd.Unit{Name: unit} })
	config := files.NewFile(d.config, configuration)
	unit := systemd.Unit{Name: d.unit, Active: true, Enabled: true, RestartOn: []resource.ID{config.ID()}}
	if d.image != nil { // run the bundle's chrony, and stop the distribution's
		service := files.NewFile(facts.UnitDir+"/"+Unit, d.service())
		list = append(list, *d.image, files.Directory{Path: stateDir, Owner: "nobody", Purge: true}, service,
			files.Link{Path: path.Dir(client), Target: d.image.Dir() + bundle.LaunchersDir},
			systemd.Unit{Name: "chrony.service"}, systemd.Unit{Name: "chronyd.service"})
		unit.RestartOn = append(unit.RestartOn, service.ID())
	} else { // run the distribution's chrony, and stop the bundle's
		list = append(list, systemd.Unit{Name: Unit})
	}
	return append(list, config, unit)
}

// service returns chrony's unit. It has no RootDirectory, because chrony needs the host's resolver configuration, which
// can change at any time, and the devices and keys that users name in /etc/chrony/conf.d. chrony drops root privileges
// once its sockets are open.
func (d daemon) service() string {
	return files.Header + `: put more beside it with "systemctl edit".
[Unit]
Description=chrony, which keeps the clock
Documentation=https://chrony-project.org/documentation.html
After=network.target
StartLimitIntervalSec=0

[Service]
ExecStart=` + d.image.Dir() + bundle.LaunchersDir + `/chronyd -d -u nobody -f ` + d.config + `
Restart=always
RestartSec=1

CapabilityBoundingSet=CAP_SYS_TIME CAP_NET_BIND_SERVICE CAP_NET_RAW CAP_NET_ADMIN
CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_SETUID CAP_SETGID
LockPersonality=yes
MemoryDenyWriteExecute=yes
NoNewPrivileges=yes
PrivateTmp=yes
ProtectControlGroups=yes
ProtectHome=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectSystem=full
RestrictNamespaces=yes
SystemCallArchitectures=native
# chrony takes its directory only if that belongs to its user, which is another for the distribution's.
ExecStartPre=/bin/rm -rf /run/chrony
ExecStopPost=/bin/rm -rf /run/chrony

[Install]
WantedBy=multi-user.target
`
}

// syncProbe returns a check that the clock is synchronized. On a time server it is enough that chrony responds: if no
// upstream server is reachable, the local clock is authoritative, which chronyc does not count as synchronized. Other
// hosts must have selected a source and have at most 2 seconds left to correct. chronyc checks once, and the probe is
// retried.
func (d daemon) syncProbe(serves bool) systemd.Answers {
	recovery := systemd.Recovery{Restart: systemd.Restart(d.unit)}
	if serves {
		return systemd.Answers{Name: "chrony", Command: []string{d.client, "-n", "tracking"}, Recovery: recovery}
	}
	recovery.Advice = "Check that the host can reach its time servers on UDP port 123"
	return systemd.Answers{Name: "clock", Command: []string{d.client, "-n", "waitsync", "1", "2"}, Recovery: recovery}
}
