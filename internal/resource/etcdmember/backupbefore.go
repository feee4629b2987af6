package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/backup"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// A restore loses all that was written since the backup, so only one that was just taken and tested will do: that of an
// interrupted run. Taking and testing a large one is given an hour.
const (
	testedWithin = 5 * time.Minute
	takenWithin  = time.Hour
)

// BackupBefore is that a control plane has a recent backup which was tested: of the cluster as it is before something
// that nothing else undoes.
type BackupBefore struct {
	// What that is: "Kubernetes 1.37".
	What string `json:"what"`
	// Of is the version of Kubernetes that it leads back to: "v1.36.8".
	Of string `json:"of"`
	// Directory has its backups.
	Directory string `json:"directory"`
}

// BackupHost is the control plane that this process runs on, as it was told to take backups.
func BackupHost(say func(string)) (backup.Host, error) {
	settings, err := backup.Load(backup.SettingsPath)
	return backup.Host{
		Settings: settings, Record: backup.RecordPath, IdentityFile: files.IdentityPath, Restoring: facts.RestoringFile,
		Say: say,
	}, err
}

// ID is what it is before.
func (b BackupBefore) ID() resource.ID { return resource.ID{Kind: "backup-before", Name: b.What} }

// Observe looks for one.
func (b BackupBefore) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	found, err := BackupsReport{Directory: b.Directory}.Look(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	now := env.Kernel.Now()
	if slices.ContainsFunc(found.(BackupsFound).Backups, func(i backup.Info) bool {
		return i.Good() && i.Kubernetes == b.Of && now.Sub(i.Test.Time) < testedWithin && now.Sub(i.Time) < takenWithin
	}) {
		return resource.Observed{State: resource.Present}, nil
	}
	return resource.Observed{State: resource.Absent}, nil
}

// Diff says that one has to be taken.
func (b BackupBefore) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Present {
		return nil
	}
	return []resource.Change{{What: "tested backup", Old: "absent", New: "present"}}
}

// Apply takes one and tests it.
func (b BackupBefore) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	host, err := BackupHost(env.Tell)
	if err != nil {
		return err
	}
	info, err := host.Take(ctx, true)
	if errors.As(err, &backup.UncopiedError{}) {
		env.Tell(err.Error()) // it is here
	} else if err != nil {
		return fmt.Errorf("taking a backup: %w", err)
	}
	return host.TestNamed(ctx, "", info.Name)
}
