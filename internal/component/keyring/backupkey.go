package keyring

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// ListBackupsWith sets the function that finds the cluster's backups when the backup key is replaced. Only those that
// it returns can be used afterwards.
func (k *Keyring) ListBackupsWith(list func(context.Context) []backup.Info) {
	k.record.listBackups = list
}

// replaceBackupKey returns record with a new backup key. The function live returns the current content of a key file.
func (r *recordKeeper) replaceBackupKey(ctx context.Context, record rotation.Record,
	live func(path string) ([]byte, error)) (rotation.Record, error) {
	old, err := live(rotation.BackupKey)
	if err != nil {
		return rotation.Record{}, fmt.Errorf("replacing the backup key: %w", err)
	}

	var existing []backup.Info
	if r.listBackups != nil {
		existing = r.listBackups(ctx)
	}
	if err := ctx.Err(); err != nil { // the list may be incomplete
		return rotation.Record{}, err
	}

	next, err := backup.ReplaceClusterKey(old, existing)
	if err != nil {
		return rotation.Record{}, fmt.Errorf("replacing the backup key: %w", err)
	}
	return record.WithBackupKey(old, next)
}

// backupKeyFindings announces a new backup key, and what is left for the user to do.
func (r rotations) backupKeyFindings(moves []rotation.Move) []plan.Finding {
	if !rotation.ReplacesBackupKey(moves) || r.cluster.Etcd.External.Wanted() {
		return nil
	}

	findings := []plan.Finding{{Severity: plan.Risky,
		Message: "the cluster's backup key and signer will be replaced, so that the old key opens no later backup. " +
			"Backups that exist now on control planes and in stores can still be restored",
		Remedy: "If you have your own key file, run \"kubewright backup key FILE --record-signer\" afterwards, and " +
			"replace its copies. Until then, it rejects new backups and accepts forged ones"}}
	if len(r.cluster.Backup.Recipients) > 0 {
		findings = append(findings, plan.Finding{Severity: plan.Risky,
			Message: "the keys in backup.recipients are not replaced, and can read all new keys in later backups",
			Remedy:  "If the thief may have one of them, replace it in the cluster file before you apply"})
	} else {
		findings = append(findings, plan.Finding{Severity: plan.Risky,
			Message: "later backups will be encrypted to a new key on this workstation, and to the SSH key of this run",
			Remedy:  "If the thief may have that SSH key, log in with another before you apply"})
	}
	return findings
}
