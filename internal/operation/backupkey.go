package operation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/engine"
)

// BackupTrust returns the cluster's current and retired signers, as the control planes report them.
func BackupTrust(ctx context.Context, s *engine.Session) (backup.Trust, error) {
	reports, unreachable := backupReports(ctx, s)
	if len(reports) == 0 {
		return backup.Trust{}, fmt.Errorf("no control plane is reachable: %s", strings.Join(unreachable, "; "))
	}

	trust := trustOf(reports)
	if !trust.Signing || len(trust.Signers) == 0 {
		return backup.Trust{}, errors.New(
			"the cluster does not sign backups yet; enable backups and run \"kubewright apply\"")
	}
	return trust, nil
}

// backupsAtRotation returns the backups that stay acceptable when the backup key is replaced. Those on control planes
// come first, so that a flooded store cannot push them off the limited list. A location that fails to answer causes
// only a warning, because it must not keep stolen keys valid.
func backupsAtRotation(ctx context.Context, s *engine.Session) []backup.Info {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	all, unreachable := ListBackups(ctx, s)
	if len(unreachable) > 0 {
		warnAboutBackup(s, "backups that are only in these locations will be refused once the backup key is "+
			"replaced, because they cannot be told from forgeries: "+strings.Join(unreachable, "; "))
	}

	var onHosts, elsewhere []backup.Info
	for _, k := range all {
		if len(k.Hosts) > 0 {
			onHosts = append(onHosts, k.Info)
		} else if len(k.Stores) > 0 || k.Workstation { // the thief may control a worker
			elsewhere = append(elsewhere, k.Info)
		}
	}
	return append(onHosts, elsewhere...)
}
