package operation

import (
	"context"
	"errors"
	"time"

	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/resource/kube/objectrecovery"
)

// ObjectRecovery is the preview or the outcome of recovering objects from a backup.
type ObjectRecovery struct {
	Backup     string    `json:"backup"`
	BackupTime time.Time `json:"backupTime"`
	// Preview is set if nothing was attempted.
	Preview bool `json:"preview"`
	objectrecovery.Report
}

// RecoverObjects creates deleted objects again from the named backup, if confirm accepts the preview. It returns the
// outcome, or else the preview. Both may accompany an error; the result is nil if there is neither.
func RecoverObjects(ctx context.Context, s *engine.Session, name string, wanted objectrecovery.Request,
	confirm func(preview ObjectRecovery) bool) (result *ObjectRecovery, err error) {
	k, err := findReadable(ctx, s, name)
	if err != nil {
		return nil, err
	}
	result, err = recoverFrom(ctx, s, k, wanted, confirm)
	if !IsNewest(name) || !k.AfterApply || !errors.As(err, &objectrecovery.MissingError{}) {
		return result, err
	}

	// The apply that has taken this backup may have deleted the object.
	all, _ := ListBackups(ctx, s)
	for _, earlier := range all {
		if earlier.Name == k.Name || !earlier.selectable() || !earlier.readable() {
			continue
		}
		result, err = recoverFrom(ctx, s, earlier, wanted, confirm)
		if !earlier.AfterApply || !errors.As(err, &objectrecovery.MissingError{}) {
			break
		}
	}
	return result, err
}

// recoverFrom is like RecoverObjects, for one backup.
func recoverFrom(ctx context.Context, s *engine.Session, k KeptBackup, wanted objectrecovery.Request,
	confirm func(preview ObjectRecovery) bool) (result *ObjectRecovery, err error) {
	hosts, store := backupSource(s, k)

	// Try only one host, because the API server would give every host the same answer.
	hosts = hosts[:min(1, len(hosts))]
	err = onFirstWorkingHost(ctx, s, hosts, func(client *agent.Client, progress func(string)) error {
		outcome, err := client.RecoverObjects(ctx, store, k.Name, wanted, s.Holder(), progress,
			func(preview objectrecovery.Report) bool {
				result = &ObjectRecovery{Backup: k.Name, BackupTime: k.Time, Preview: true, Report: preview}
				return confirm(*result)
			})
		if outcome != nil {
			result = &ObjectRecovery{Backup: k.Name, BackupTime: k.Time, Report: *outcome}
		}
		return err
	})
	return result, err
}
