package monitoring

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/exporter"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// ExporterUnit is the systemd unit that serves Kubewright's own metrics.
const ExporterUnit = "kubewright-exporter.service"

const (
	exporterStepName = "metrics exporter"
	exporterProgram  = "/usr/local/bin/kubewright-exporter"
)

func exporterAddress() string { return net.JoinHostPort(loopback, strconv.Itoa(v1alpha1.ExporterPort)) }

// runsExporter reports whether h has metrics of Kubewright's own. Workers have no timers, so they have none.
func runsExporter(c *cluster.Cluster, h v1alpha1.Host) bool {
	return c.Monitoring.Wanted() && c.RenewsCertificates(h)
}

// subjects returns the groups of metrics that the exporter on h serves.
func subjects(c *cluster.Cluster, h v1alpha1.Host) []exporter.Subject {
	list := []exporter.Subject{exporter.Certificates, exporter.Renewal, exporter.Installed}
	if !slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return list
	}
	list = append(list, exporter.Rollout, exporter.Reboot)
	if c.TakesBackups() {
		return append(list, exporter.Backups)
	}
	return append(list, exporter.NoBackups)
}

// exporterStep returns the step that runs the exporter on h.
func exporterStep(c *cluster.Cluster, h v1alpha1.Host) plan.Step {
	program := files.OwnProgram{Path: exporterProgram}
	unitFile := files.NewFile(facts.UnitDir+"/"+ExporterUnit, exporterService(subjects(c, h)))
	unit := systemd.Unit{Name: ExporterUnit, Active: true, Enabled: true,
		RestartOn: []resource.ID{program.ID(), unitFile.ID()}}
	answers := systemd.HTTPAnswers{Name: exporterStepName, URL: "http://" + exporterAddress() + "/healthz",
		Recovery: systemd.Recovery{Restart: systemd.Restart(ExporterUnit)}}
	return plan.Step{
		StepID:    plan.StepID{Host: h.Name, Name: exporterStepName},
		Order:     plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}},
		Resources: []resource.Resource{program, unitFile, unit},
		Health:    plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: ExporterUnit}, answers}},
	}
}

// exporterService returns the exporter's unit. It runs as root, because only root may read the records, but without
// capabilities and with a read-only file system.
func exporterService(subjects []exporter.Subject) string {
	names := lists.Map(subjects, func(s exporter.Subject) string { return string(s) })
	return header + `[Unit]
Description=Metrics of Kubewright for Prometheus
StartLimitIntervalSec=0

[Service]
ExecStart=` + exporterProgram + ` host-metrics serve ` + exporterAddress() + ` ` + strings.Join(names, ",") + `
Restart=always
RestartSec=1
Environment=GOMEMLIMIT=64MiB

CapabilityBoundingSet=
IPAddressAllow=localhost
IPAddressDeny=any
MemoryDenyWriteExecute=yes
NoNewPrivileges=yes
PrivateDevices=yes
ProtectHome=read-only
ProtectSystem=strict
RestrictAddressFamilies=AF_INET AF_INET6
RestrictNamespaces=yes

[Install]
WantedBy=multi-user.target
`
}
