package etcdmember

import (
	"context"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// A restore loses everything written after the backup, so an existing backup is reused only if it was just taken and
// tested, as by an interrupted run. Taking and testing a large backup may take up to an hour.
const (
	testedWithin = 5 * time.Minute
	takenWithin  = time.Hour
)

// BackupBefore ensures that a control plane node has a recent, tested backup before a change that only a restore can
// undo.
type BackupBefore struct {
	// What names the change: "Kubernetes 1.37".
	What string `json:"what"`
	// Of is the Kubernetes version that restoring the backup returns to: "v1.36.8".
	Of string `json:"of"`
	// Directory is the host's backup directory.
	Directory string `json:"directory"`
}

// BackupHost returns the local control plane node with its stored backup settings.
func BackupHost(say func(string)) (backup.Host, error) {
	settings, err := backup.Load(backup.SettingsPath)
	return backup.Host{
		Settings: settings, Record: backup.RecordPath, IdentityFile: files.IdentityPath, Restoring: facts.RestoringFile,
		Say: say,
	}, err
}

// ID is named after the change.
func (b BackupBefore) ID() resource.ID { return resource.ID{Kind: "backup-before", Name: b.What} }

// Observe checks for a suitable backup.
func (b BackupBefore) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	found, err := BackupsReport{Directory: b.Directory}.Look(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	now := env.Kernel.Now()
	return resource.PresentIf(slices.ContainsFunc(found.Backups, func(i backup.Info) bool {
		return i.Good() && i.Kubernetes == b.Of && now.Sub(i.Test.Time) < testedWithin && now.Sub(i.Time) < takenWithin
	})), nil
}

// Diff reports that a backup must be taken.
func (b BackupBefore) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State != resource.Present,
		resource.Change{What: "tested backup", Old: "absent", New: "present"})
}

// Apply takes a backup and tests it.
func (b BackupBefore) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	host, err := BackupHost(env.ReportProgress)
	if err != nil {
		return err
	}
	info, err := takeBackup(ctx, env, host, backup.Requested)
	if err != nil {
		return err
	}
	return host.TestNamed(ctx, "", info.Name)
}
