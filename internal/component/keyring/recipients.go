package keyring

import (
	"context"
	"encoding/json"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// defaultRecipients answers a request for the default recipients of backups. A restore keeps those in its backup.
// Otherwise they are created once, so that all control plane nodes get the same.
func (k *Keyring) defaultRecipients(ctx context.Context, wanted etcdmember.BackupRecipients) ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if saved := backup.RecordedRecipients(k.backupFiles[facts.BackupRecipientsFile], wanted.ClusterKey); saved != nil {
		return json.Marshal(saved)
	}

	if k.recipients.ClusterKey != wanted.ClusterKey {
		keys, err := k.NewRecipients(ctx, wanted.ClusterID)
		if err != nil {
			return nil, err
		}
		k.recipients = facts.BackupRecipients{ClusterKey: wanted.ClusterKey, Keys: keys}
	}
	return json.Marshal(k.recipients.Keys)
}
