package gather

import (
	"encoding/json"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// addBackups adds the host's part in backups. A damaged record counts as empty, so that it is replaced.
func (g *gatherer) addBackups(k *facts.Kubernetes) {
	k.Backups = g.exists(backup.SettingsPath)
	if json.Unmarshal(g.content(facts.BackupRecipientsFile), &k.BackupRecipients) != nil {
		k.BackupRecipients = facts.BackupRecipients{}
	}

	if g.exists(facts.BackupCopiesDir) {
		var record facts.BackupCopies
		if json.Unmarshal(g.content(facts.BackupCopiesRecordFile), &record) != nil {
			record = facts.BackupCopies{}
		}
		k.BackupCopies = &record
	}
}
