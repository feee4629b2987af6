package e2e

import (
	"regexp"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// statusFailsOn reports whether status has an error with the given reason.
func (o operator) statusFailsOn(t *testing.T, reason condition.Reason) bool {
	t.Helper()
	s, _ := o.statusNow(t)
	return slices.ContainsFunc(s.Findings, func(f plan.Finding) bool {
		return f.Reason == reason && f.Severity == plan.Error
	})
}

// checkBackupSignals makes backups fail on all control plane hosts. Status must fail, apply must still repair the
// cause, and one backup must clear the failure.
func (o operator) checkBackupSignals(t *testing.T, planes ...string) {
	t.Helper()
	for _, host := range planes {
		o.on(t, host, "rm /etc/kubernetes/pki/backup-etcd-client.crt && ! systemctl start kubewright-backup")
	}
	if r := o.run(t, "status"); r.code != 1 || !o.statusFailsOn(t, condition.BackupFailed) {
		t.Errorf("although all backups fail, status exits with %d:\n%s", r.code, r.stdout)
	}

	o.must(t, "apply", "--yes")
	o.must(t, "backup", "now")
	o.statusUntil(t, "a healthy cluster", func(s status.Status) bool { return s.Healthy })
	for _, host := range planes {
		o.on(t, host, "systemctl start kubewright-backup") // clears the host's warning
	}
}

// checkBackupsAfterRestore checks that a restore causes no alarm, and that the lock in its snapshot delays no backup.
func (o operator) checkBackupsAfterRestore(t *testing.T) {
	t.Helper()
	if o.statusFailsOn(t, condition.BackupFailed) || o.statusFailsOn(t, condition.BackupOverdue) {
		t.Errorf("after the restore, status fails on backups:\n%s", o.run(t, "status").stdout)
	}
	// The old control plane hosts took the backup. One of the new ones may be taking a scheduled backup now.
	r := o.run(t, "backup", "now")
	waited := regexp.MustCompile(`backup lock, because m[123] `).MatchString(r.stdout + r.stderr)
	if r.code != 0 || waited {
		t.Errorf("after the restore, backup now exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
}
