package etcdmember

import (
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
)

// NextBackup holds what a backup must have to restore the cluster as it is now.
type NextBackup struct {
	// Recipients does not include the cluster's own key.
	Recipients []string `json:"recipients"`
	// KeysChanged is the time of the last stage of a key rotation, by the host's clock.
	KeysChanged time.Time `json:"keysChanged,omitzero"`
}

// Matches reports whether a backup of the same host has these recipients and the current keys.
func (n NextBackup) Matches(i backup.Info) bool {
	sameRecipients := len(i.Recipients) > 0 && slices.Equal(i.Recipients[1:], n.Recipients)
	return sameRecipients && !i.Time.Before(n.KeysChanged.Truncate(time.Second))
}

// nextBackup describes the host's next backup. clusterKey is the content of the cluster key that is in use.
func nextBackup(env *resource.Env, settings backup.Settings, clusterKey []byte) NextBackup {
	record, _ := resource.ReadFile(env, facts.BackupRecipientsFile) // a backup does without an unreadable record, too
	next := NextBackup{Recipients: settings.OtherRecipients(record, clusterKey)}
	// A time in the future is from a wrong clock, and would outdate every backup.
	if keys, err := env.Files.Stat(rotation.RecordPath); err == nil && !keys.ModTime.After(env.Kernel.Now()) {
		next.KeysChanged = keys.ModTime
	}
	return next
}
