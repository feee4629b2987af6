package timesync

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// Unit runs the chrony of the bundle.
const Unit = "kubewright-chrony.service"

// stateDir has what chrony learned of the clock.
const stateDir = "/var/lib/kubewright-chrony"

// daemon is where a host has chrony.
type daemon struct {
	unit, config, drift, client string
	// image is nil with an older bundle: it is the distribution's then.
	image *files.HostImage
}

func daemonOf(in component.Context, f facts.Host) daemon {
	if image, found := in.HostImage("chrony"); found {
		return daemon{Unit, "/etc/kubewright/chrony.conf", stateDir + "/drift",
			image.Dir() + bundle.LaunchersDir + "/chronyc", &image}
	}
	if f.Packages == "dnf" {
		return daemon{"chronyd.service", "/etc/chrony.conf", "/var/lib/chrony/drift", "chronyc", nil}
	}
	return daemon{"chrony.service", "/etc/chrony/chrony.conf", "/var/lib/chrony/chrony.drift", "chronyc", nil}
}

// others are units that keep clocks, too; two of them would set it against each other. They are off whether they run or
// not: otherwise they would be wanted again as soon as they do not.
var others = []string{"systemd-timesyncd.service", "ntp.service", "ntpd.service", "ntpsec.service", "openntpd.service"}

// resources have it run with a configuration.
func (d daemon) resources(configuration string) []resource.Resource {
	var list []resource.Resource
	for _, unit := range others {
		list = append(list, systemd.Unit{Name: unit})
	}
	config := files.NewFile(d.config, configuration)
	unit := systemd.Unit{Name: d.unit, Active: true, Enabled: true, RestartOn: []resource.ID{config.ID()}}
	if d.image != nil {
		service := files.NewFile(facts.UnitDir+"/"+Unit, d.service())
		list = append(list, *d.image, files.Directory{Path: stateDir, Owner: "nobody", Purge: true}, service,
			systemd.Unit{Name: "chrony.service"}, systemd.Unit{Name: "chronyd.service"})
		unit.RestartOn = append(unit.RestartOn, service.ID())
	} else {
		list = append(list, systemd.Unit{Name: Unit})
	}
	return append(list, config, unit)
}

// service has no root directory of its own: chrony needs the host's resolver, which may change at any time, and the
// devices and keys that users name in /etc/chrony/conf.d. It gives up root once it has its sockets.
func (d daemon) service() string {
	return `# Kubewright wrote this, and writes it again when it is changed here: put more beside it with "systemctl edit".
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

// right asks whether a clock is right. Of one that others follow, it is enough that chrony answers: when nobody outside
// does, its own time is right, which chronyc does not call synchronised. The others have found somebody to follow, and
// at most 2 seconds to correct; chronyc looks once, and is asked again.
func (d daemon) right(serves bool) resource.Probe {
	if serves {
		return systemd.Answers{Name: "chrony", Command: []string{d.client, "-n", "tracking"}}
	}
	return systemd.Answers{Name: "clock", Command: []string{d.client, "-n", "waitsync", "1", "2"}}
}
