package facts

import "time"

// BackupRecipientsFile holds the BackupRecipients on a control plane node. Every backup contains a copy.
const BackupRecipientsFile = "/var/lib/kubewright/backup/recipients.json"

// BackupRecipients records the public keys that backups are encrypted to if the cluster file names none.
type BackupRecipients struct {
	// ClusterKey is the digest of the cluster's backup key. The record applies only while the cluster has that key,
	// because a theft that makes the user replace it may have included the recipients' secret keys.
	ClusterKey string   `json:"clusterKey"`
	Keys       []string `json:"keys"`
}

// The paths on a worker that holds copies of backups.
const (
	BackupCopiesDir          = "/var/lib/kubewright/backup-copies"
	BackupCopiesSettingsFile = BackupCopiesDir + "/settings.json"
	BackupCopiesRecordFile   = BackupCopiesDir + "/record.json"
)

// BackupCopies is the outcome of a worker's last attempt to copy the newest backup. It is zero before the first one.
type BackupCopies struct {
	// Time is the end of the attempt, and Failed is its error message, or empty on success.
	Time   time.Time `json:"time,omitzero"`
	Failed string    `json:"failed,omitempty"`
	// Newest is the name of the newest backup that the worker holds, and Taken is the time of that backup.
	Newest string    `json:"newest,omitempty"`
	Taken  time.Time `json:"taken,omitzero"`
}
