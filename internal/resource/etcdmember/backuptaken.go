package etcdmember

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource"
)

// BackupTaken ensures that a control plane node has taken a backup with its stored settings. Unlike BackupBefore, it
// does not test the backup. A scheduled backup does not count, because the next one may replace it.
type BackupTaken struct {
	// Since is the earliest start of the backup, by the host's clock.
	Since time.Time `json:"since"`
}

// ID is the same on every host.
func (BackupTaken) ID() resource.ID { return resource.ID{Kind: "backup-taken", Name: "etcd"} }

// Observe checks for a suitable backup.
func (b BackupTaken) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	found, err := BackupsReport{}.Look(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	return resource.PresentIf(slices.ContainsFunc(found.Backups, func(i backup.Info) bool {
		// A backup from the future was taken while the clock was wrong, and may be old.
		return i.Manual && !i.Time.Before(b.Since.Truncate(time.Second)) && !i.Time.After(env.Kernel.Now())
	})), nil
}

// Diff reports that a backup must be taken.
func (BackupTaken) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.State != resource.Present,
		resource.Change{What: "backup", Old: "absent", New: "present"})
}

// Apply takes a backup.
func (BackupTaken) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	host, err := BackupHost(env.ReportProgress)
	if err == nil {
		_, err = takeBackup(ctx, env, host, backup.BeforeRemoval)
	}
	return err
}

// takeBackup takes a manual backup. It succeeds if the host has the backup, even if copying it to a store failed.
func takeBackup(ctx context.Context, env *resource.Env, host backup.Host, why backup.Occasion) (backup.Taken, error) {
	info, err := host.Take(ctx, why)
	if errors.As(err, &backup.UncopiedError{}) {
		env.ReportProgress(err.Error())
	} else if err != nil {
		return info, fmt.Errorf("taking a backup: %w", err)
	}
	return info, nil
}
