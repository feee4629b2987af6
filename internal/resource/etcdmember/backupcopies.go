package etcdmember

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// CopyUnit is the name, without a suffix, of the service and the timer with which a worker copies the newest backup.
const CopyUnit = "kubewright-backup-copy"

// CopiesReport lists the copies of backups on a worker. Its result is a []backup.Info, which must not be trusted.
type CopiesReport struct {
	// Fetch makes the worker first copy the newest backup, without waiting for its timer.
	Fetch bool `json:"fetch,omitempty"`
}

// ID is the same on every host.
func (CopiesReport) ID() resource.ID { return resource.ID{Kind: "backup-copies", Name: "machine"} }

// Look reads the metadata file of each copy.
func (r CopiesReport) Look(ctx context.Context, env *resource.Env) ([]backup.Info, error) {
	if r.Fetch {
		start := env.Kernel.Now()
		// A start would join a run that began before the newest backup existed.
		if err := env.Systemd.Restart(ctx, CopyUnit+".service"); err != nil {
			return nil, cmp.Or(copyFailureSince(env, start), err)
		}
	}
	return listBackups(env, facts.BackupCopiesDir)
}

// copyFailureSince returns the failure that the worker has recorded since a time, or nil. The service's log would also
// quote earlier failures.
func copyFailureSince(env *resource.Env, since time.Time) error {
	var record facts.BackupCopies
	content, _ := resource.ReadFile(env, facts.BackupCopiesRecordFile)
	if json.Unmarshal(content, &record) != nil || record.Failed == "" || record.Time.Before(since) {
		return nil
	}
	return errors.New(record.Failed)
}
