package backups

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/host/copies"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// CopiesStep is the name of the step on each worker that holds copies of backups.
const CopiesStep = "backup copies"

// copySteps returns a step for each reachable worker that holds copies. It installs only the timer, so a worker that
// cannot reach the control plane's port fails no apply.
func copySteps(in component.Context) (steps []plan.Step) {
	holders := in.Reachable(in.Cluster.CopyHolders(in.Hosts))
	allowed := source.Allowed(in.Cluster, in.Hosts, holders)
	for _, h := range holders {
		settings := copies.Settings{Host: h.Name, Sources: allowed[h.Name]}
		for _, plane := range in.Cluster.With(v1alpha1.ControlPlane) {
			settings.Servers = append(settings.Servers,
				net.JoinHostPort(cluster.NodeAddress(plane), strconv.Itoa(v1alpha1.SignerPort)))
		}
		encoded, _ := json.MarshalIndent(settings, "", "  ") // marshaling these plain values cannot fail

		order := plan.Order{Needs: append(in.AfterFirstPods(), component.Prepared(h.Name))}
		resources := []resource.Resource{copiesDirectory(), files.OwnProgram{Path: program},
			files.NewFile(facts.BackupCopiesSettingsFile, string(encoded)+"\n")}
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: CopiesStep}, Order: order,
			Resources: append(resources, copyUnits()...)})
	}
	return steps
}

// oldCopies returns steps that preserve the workers' copies while no backups are taken.
func oldCopies(in component.Context) (steps []plan.Step) {
	for _, h := range in.With(v1alpha1.Worker) {
		if *in.Cluster.Backup.Copies && in.Hosts[h.Name].Kubernetes.BackupCopies != nil {
			steps = append(steps, plan.Step{StepID: plan.StepID{Host: h.Name, Name: CopiesStep},
				Resources: []resource.Resource{copiesDirectory()}})
		}
	}
	return steps
}

func copiesDirectory() resource.Resource {
	return files.Directory{Path: facts.BackupCopiesDir, Mode: 0o700, Purge: true}
}

// copyUnits returns the service that copies the newest backup, and the timer that starts it twice a minute.
func copyUnits() []resource.Resource {
	const path = "/etc/systemd/system/" + etcdmember.CopyUnit
	service := files.NewFile(path+".service", fmt.Sprintf(`[Unit]
Description=Copy the newest backup of the cluster
After=network-online.target
StartLimitIntervalSec=0

[Service]
Type=oneshot
ExecStart=%s host-backup copy
SyslogIdentifier=%s
# Keep systemd's messages about each start out of the journal.
SyslogLevel=notice
LogLevelMax=notice
Nice=10
IOSchedulingClass=best-effort
IOSchedulingPriority=7
TimeoutStartSec=%.0f
`, program, etcdmember.CopyUnit, copies.MaxTransferTime.Seconds()))

	timer := files.NewFile(path+".timer", `[Unit]
Description=Copy the newest backup of the cluster

[Timer]
OnActiveSec=30s
OnUnitInactiveSec=30s
AccuracySec=1s

[Install]
WantedBy=timers.target
`)
	return []resource.Resource{service, timer, systemd.Unit{Name: etcdmember.CopyUnit + ".timer", Active: true,
		Enabled: true, RestartOn: []resource.ID{timer.ID()}}}
}
